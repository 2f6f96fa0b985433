skein_subdirectories(table version wire link coordinator upgrade transition control)
