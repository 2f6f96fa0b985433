# The page is bundled and becomes a C++ source; what npm brings stays in the build folder.
set(dashboard_files no_dashboard.cc)
if(SKEINMQ_DASHBOARD)
  find_program(NODE_PROGRAM node)
  find_program(NPM_PROGRAM npm)
  execute_process(COMMAND "${NODE_PROGRAM}" -p process.versions.node OUTPUT_VARIABLE node_version OUTPUT_STRIP_TRAILING_WHITESPACE)
  if(NOT NPM_PROGRAM OR NOT node_version VERSION_GREATER_EQUAL 18)
    message(FATAL_ERROR "The dashboard needs npm and Node.js 18 or newer; found were npm '${NPM_PROGRAM}' and Node.js '${node_version}'. "
      "Install them, or build without the dashboard: -DSKEINMQ_DASHBOARD=OFF, or deploy/quickstart.sh --no-dashboard")
  endif()
  set(modules "${CMAKE_CURRENT_BINARY_DIR}/modules")
  add_custom_command(
    OUTPUT "${modules}/.complete"
    COMMAND ${CMAKE_COMMAND} "-DNPM=${NPM_PROGRAM}" "-DSOURCE=${CMAKE_CURRENT_SOURCE_DIR}" "-DMODULES=${modules}"
            -P "${CMAKE_CURRENT_SOURCE_DIR}/fetch.cmake"
    DEPENDS fetch.cmake package.json package-lock.json
    COMMENT "Fetching the dashboard's packages"
    VERBATIM)
  set(dashboard_files "${CMAKE_CURRENT_BINARY_DIR}/dashboard_files.cc")
  add_custom_command(
    OUTPUT "${dashboard_files}"
    COMMAND "${NODE_PROGRAM}" "${CMAKE_CURRENT_SOURCE_DIR}/build.mjs" --source "${CMAKE_CURRENT_SOURCE_DIR}"
            --modules "${modules}/node_modules" --out "${CMAKE_CURRENT_BINARY_DIR}/page" --cc "${dashboard_files}"
    DEPENDS build.mjs tsconfig.json src/index.html src/mark.svg "${modules}/.complete"
    DEPFILE "${dashboard_files}.d"
    COMMENT "Building the dashboard"
    VERBATIM)
endif()

# Made code is not ours to warn about: no skein_flags.
add_library(skein_admin_dashboard STATIC ${dashboard_files})
target_include_directories(skein_admin_dashboard PUBLIC "${PROJECT_SOURCE_DIR}")
add_library(skein::admin_dashboard ALIAS skein_admin_dashboard)
