skein_subdirectories(catalog auth users)
