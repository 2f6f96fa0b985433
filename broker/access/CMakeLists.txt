skein_subdirectories(catalog auth tenants users)
