# The three ways a folder declares a target.

if(SKEIN_JOIN_LIBRARIES)
  include("${CMAKE_CURRENT_LIST_DIR}/units.cmake")
endif()

# Joined builds read the headers that nearly every test includes once. tests/lint/alone.py sees to it that no source lives on them.
# Not with clang: its precompiled header holds the path of the tree, so ccache could serve no test to a second clone.
if(SKEIN_JOIN_LIBRARIES AND SKEIN_TESTS AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  file(CONFIGURE OUTPUT skein_test_headers.cc CONTENT "")
  add_library(skein_test_headers OBJECT "${PROJECT_BINARY_DIR}/skein_test_headers.cc")
  target_link_libraries(skein_test_headers PRIVATE skein_test_flags GTest::gmock)
  target_precompile_headers(skein_test_headers PRIVATE <algorithm> <chrono> <condition_variable> <deque> <filesystem> <fstream> <functional>
    <map> <memory> <mutex> <optional> <random> <set> <sstream> <string> <thread> <variant> <vector> <absl/container/flat_hash_map.h>
    <absl/container/flat_hash_set.h> <absl/status/statusor.h> <absl/strings/str_cat.h> <gmock/gmock.h>)
endif()

# skein_library(name [UNIT unit] SOURCES a.cc ... [COLD_SOURCES b.cc ...] [DEPS lib ...] [PUBLIC_DEPS lib ...])
#
# Library `skein_<name>`, alias `skein::<name>`. The include root is the repository's root. DEPS are used by the .cc files only,
# PUBLIC_DEPS are seen in the headers too.
# UNIT: `core`, `admin`, `config` or `adapters`, with which a joined build compiles the library (units.cmake). SOURCES of the first three
# are all in `core`. A library without a unit is compiled by itself.
# COLD_SOURCES: they do not run for each message, or spend their time in a library. A joined build optimises them less.
function(skein_library name)
  cmake_parse_arguments(ARG "" "UNIT" "SOURCES;COLD_SOURCES;DEPS;PUBLIC_DEPS" ${ARGN})
  if(ARG_UNPARSED_ARGUMENTS)
    message(FATAL_ERROR "skein_library(${name}): unexpected '${ARG_UNPARSED_ARGUMENTS}'")
  endif()
  if(SKEIN_JOIN_LIBRARIES AND ARG_UNIT)
    skein_join(${name})
  else()
    add_library(skein_${name} STATIC ${ARG_SOURCES} ${ARG_COLD_SOURCES})
    target_include_directories(skein_${name} PUBLIC "${PROJECT_SOURCE_DIR}")
    target_link_libraries(skein_${name} PUBLIC ${ARG_PUBLIC_DEPS} PRIVATE skein_flags ${ARG_DEPS})
    add_dependencies(skein_${name} skein_generated)
    if(NOT ARG_SOURCES)
      target_compile_options(skein_${name} PRIVATE ${SKEIN_COLD_FLAGS})
    endif()
  endif()
  add_library(skein::${name} ALIAS skein_${name})
endfunction()

# skein_test(name SOURCES a_test.cc ... [DEPS lib ...])
#
# GoogleTest executable, and a ctest case with the label `unit` that runs all of it: a process for each TEST would take three
# times as long. With GTEST_OUTPUT=xml:FOLDER/ it says what became of each (tests/run.sh).
function(skein_test name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
  if(ARG_UNPARSED_ARGUMENTS)
    message(FATAL_ERROR "skein_test(${name}): unexpected '${ARG_UNPARSED_ARGUMENTS}'")
  endif()
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE skein_test_flags ${ARG_DEPS} GTest::gmock_main)
  if(TARGET skein_test_headers)
    target_precompile_headers(${name} REUSE_FROM skein_test_headers)
  endif()
  add_test(NAME ${name} COMMAND ${name})
  set_tests_properties(${name} PROPERTIES LABELS unit TIMEOUT 1500)
endfunction()

# skein_fuzzer(name SOURCES a_fuzzer.cc ... [DEPS lib ...] [CORPUS folder ...])
#
# The sources define LLVMFuzzerTestOneInput. With SKEIN_FUZZ this is a libFuzzer executable. Otherwise it is a program that
# replays every file of the CORPUS folders (default: corpus/<name> beside the sources), registered as ctest case
# `fuzz-replay.<name>` with the label `fuzz`, so a kept corpus is a regression test with any compiler.
function(skein_fuzzer name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPS;CORPUS" ${ARGN})
  if(ARG_UNPARSED_ARGUMENTS)
    message(FATAL_ERROR "skein_fuzzer(${name}): unexpected '${ARG_UNPARSED_ARGUMENTS}'")
  endif()
  if(NOT ARG_CORPUS)
    set(ARG_CORPUS "corpus/${name}")
  endif()
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE skein_flags ${ARG_DEPS})
  target_compile_options(${name} PRIVATE ${SKEIN_COLD_FLAGS})
  list(TRANSFORM ARG_CORPUS PREPEND "${CMAKE_CURRENT_SOURCE_DIR}/")
  if(SKEIN_FUZZ)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
    # For tests/run.sh --fuzz: a line a target, its name and its corpora.
    list(JOIN ARG_CORPUS " " corpora)
    file(APPEND "${PROJECT_BINARY_DIR}/fuzzers.txt" "${name} ${corpora}\n")
    return()
  endif()
  target_sources(${name} PRIVATE "${PROJECT_SOURCE_DIR}/tests/fuzz/replay_main.cc")
  add_test(NAME fuzz-replay.${name} COMMAND ${name} ${ARG_CORPUS})
  set_tests_properties(fuzz-replay.${name} PROPERTIES LABELS fuzz TIMEOUT 300)
endfunction()

# Adds each named sub folder that has a CMakeLists.txt.
function(skein_subdirectories)
  foreach(folder IN LISTS ARGN)
    if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
      add_subdirectory(${folder})
    endif()
  endforeach()
endfunction()
