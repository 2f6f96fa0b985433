# Commit(). Each build asks which commit it is; the source changes only with the answer, and is joined with no other.
add_custom_target(skein_find_commit
  COMMAND "${CMAKE_COMMAND}" "-DROOT=${PROJECT_SOURCE_DIR}" "-DREVISION=${SKEIN_REVISION}" "-DOUTPUT=${CMAKE_CURRENT_BINARY_DIR}/commit.cc"
    -P "${PROJECT_SOURCE_DIR}/.cmake/commit.cmake"
  BYPRODUCTS commit.cc
  COMMENT "Finding the commit"
  VERBATIM)
add_library(skein_commit STATIC "${CMAKE_CURRENT_BINARY_DIR}/commit.cc")
set_target_properties(skein_commit PROPERTIES UNITY_BUILD OFF)
target_link_libraries(skein_commit PRIVATE skein_flags)
add_dependencies(skein_commit skein_find_commit)
add_library(skein::commit ALIAS skein_commit)

skein_subdirectories(skeinmqd skeinmqctl)
if(SKEIN_BENCH)
  skein_subdirectories(skeinmq-bench)
endif()
