# Writes the definition of Commit() (cmd/commit.h), and leaves the file alone if it would not change.
#
#   cmake -DROOT=SOURCE_FOLDER -DOUTPUT=FILE [-DREVISION=HASH] -P commit.cmake
#
# The first of these that knows the commit counts: archived-commit.txt, which `git archive` fills in (.gitattributes); git; REVISION.
# The name always has seven digits, whatever else the repository holds: one commit gives the same program everywhere.
cmake_minimum_required(VERSION 3.25)

file(STRINGS "${ROOT}/.cmake/archived-commit.txt" hash REGEX "^[0-9a-f]+$")
set(mark "")
# Without .git of its own the source may lie in another project's repository.
if(hash STREQUAL "" AND EXISTS "${ROOT}/.git")
  set(git git --no-optional-locks "--git-dir=${ROOT}/.git" "--work-tree=${ROOT}")
  execute_process(COMMAND ${git} rev-parse --verify --quiet HEAD OUTPUT_VARIABLE hash OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  execute_process(COMMAND ${git} status --porcelain --untracked-files=no OUTPUT_VARIABLE changes ERROR_QUIET)
  if(NOT changes STREQUAL "")
    set(mark "-modified")
  endif()
endif()
if(hash STREQUAL "")
  set(hash "${REVISION}")
endif()

string(REPEAT "[0-9a-f]" 7 seven_digits)
set(commit unknown)
if(hash MATCHES "^(${seven_digits})[0-9a-f]*$")
  set(commit "${CMAKE_MATCH_1}${mark}")
endif()

file(CONFIGURE OUTPUT "${OUTPUT}" @ONLY CONTENT [[#include "cmd/commit.h"

const char* skein::Commit() {
  return "@commit@";
}
]])
