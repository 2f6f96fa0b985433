# Compiler, warnings and sanitizers: the same for every target.

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "Build type" FORCE)
endif()
# Packages and images are stripped, so Release spends no time on line tables. -DCMAKE_CXX_FLAGS=-g1 adds them to the same code.
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
set(CMAKE_CXX_FLAGS_DEBUG "-O0 -g")

# Joined: the sources of a target are compiled as one (units.cmake).
cmake_host_system_information(RESULT SKEIN_MEMORY_MIB QUERY TOTAL_PHYSICAL_MEMORY)
if(EXISTS /sys/fs/cgroup/memory.max) # in a container
  file(STRINGS /sys/fs/cgroup/memory.max limit REGEX "^[0-9]+$")
  if(limit)
    math(EXPR limit "${limit} / 1048576")
    if(limit LESS SKEIN_MEMORY_MIB)
      set(SKEIN_MEMORY_MIB ${limit})
    endif()
  endif()
endif()
set(SKEIN_COMPILER_MIB 3072) # what the compiler of a unit takes at most (tests/bench/build.py)
if(SKEIN_JOIN_LIBRARIES AND SKEIN_MEMORY_MIB LESS SKEIN_COMPILER_MIB)
  message(WARNING "This machine has ${SKEIN_MEMORY_MIB} MiB of memory, and the fast way to compile needs ${SKEIN_COMPILER_MIB}. Each "
    "file is compiled by itself instead, which takes several times as long.")
  set(SKEIN_JOIN_LIBRARIES OFF)
endif()
if(SKEIN_JOIN_LIBRARIES)
  set(CMAKE_UNITY_BUILD ON)
endif()
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)

# With huge pages for their heap compilers take a tenth less time.
# No path of the tree is in the code, so ccache can serve a second clone. Its depend mode could not: a joined source includes its files
# by their full paths, which ccache makes relative only in the output of the preprocessor.
add_compile_options("-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=")
find_program(SKEIN_CCACHE ccache)
if(NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(CMAKE_CXX_COMPILER_LAUNCHER "${CMAKE_COMMAND}" -E env GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
  if(SKEIN_CCACHE)
    list(APPEND CMAKE_CXX_COMPILER_LAUNCHER "CCACHE_BASEDIR=${PROJECT_SOURCE_DIR}" CCACHE_NOHASHDIR=1
      CCACHE_SLOPPINESS=pch_defines,time_macros "${SKEIN_CCACHE}")
  endif()
endif()

add_library(skein_flags INTERFACE)
target_include_directories(skein_flags INTERFACE "${PROJECT_SOURCE_DIR}")
if(SKEIN_WARNINGS OR SKEIN_WERROR)
  target_compile_options(skein_flags INTERFACE -Wall -Wextra -Wshadow -Wno-unused-parameter -Wno-missing-field-initializers)
else()
  target_compile_options(skein_flags INTERFACE -w) # a user's build does not pay for the analysis behind the warnings
endif()
# For all, since some libraries ask for it and precompiled headers need the same flags everywhere.
target_compile_options(skein_flags INTERFACE -pthread)
if(SKEIN_WERROR)
  target_compile_options(skein_flags INTERFACE -Werror)
endif()
if(NOT SKEIN_OBSERVED)
  target_compile_definitions(skein_flags INTERFACE SKEIN_UNOBSERVED)
endif()
if(CMAKE_UNITY_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # g++ takes a source that another one includes for a header, whose classes must not use what is local to it.
  target_compile_options(skein_flags INTERFACE -Wno-subobject-linkage)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  if(SKEIN_JOIN_LIBRARIES)
    # g++ collects its garbage whenever its heap reaches 2 GiB. By default the heap doubles between two collections.
    add_compile_options(--param=ggc-min-heapsize=1835008 --param=ggc-min-expand=15)
  endif()
  add_compile_options(-fno-ipa-icf) # merging equal functions takes time, and only saves space
  if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64")
    # Else a struct of 100 bytes is cleared with `rep stos`, which takes longer to start than libc's memset takes in all.
    add_compile_options(-mstringop-strategy=libcall)
    add_compile_options(-fno-schedule-insns2) # these processors reorder instructions themselves
  endif()
endif()
if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
  target_compile_options(skein_flags INTERFACE -Wthread-safety)
endif()

# With g++ on ARM xxHash 0.8.1 reads integers through a cast, which breaks the aliasing rules: optimised code hashed what was there before.
if(CMAKE_SYSTEM_PROCESSOR MATCHES "aarch64|arm64")
  add_compile_definitions(XXH_FORCE_MEMORY_ACCESS=0)
endif()

# What is out of a container's bounds ends the process instead of reading on.
add_compile_definitions(_GLIBCXX_ASSERTIONS)

# Sanitizers go on everything that is compiled here, tests included. Without them come the guards of a program that strangers talk to
# (tests/integration/test_hardening.py). Not -fcf-protection: Linux tells no program to use it before glibc 2.39, and it costs as well.
if(NOT SKEIN_SANITIZE)
  include(CheckCXXCompilerFlag)
  set(CMAKE_REQUIRED_FLAGS -Werror) # clang only warns of a flag for another processor
  foreach(guard -fstack-protector-strong -fstack-clash-protection -mbranch-protection=standard)
    string(MAKE_C_IDENTIFIER "SKEIN_HAS${guard}" known)
    check_cxx_compiler_flag(${guard} ${known})
    if(${known})
      add_compile_options(${guard})
    endif()
  endforeach()
  unset(CMAKE_REQUIRED_FLAGS)
  # glibc has these checks only with optimisation; a distribution's compiler may set another level.
  add_compile_options("$<$<NOT:$<CONFIG:Debug>>:-U_FORTIFY_SOURCE;-D_FORTIFY_SOURCE=2>")
  add_link_options(-Wl,-z,relro,-z,now)
  string(APPEND CMAKE_CXX_FLAGS " -fPIE") # a module's -fPIC comes behind it
  string(APPEND CMAKE_EXE_LINKER_FLAGS " -pie")
else()
  set(CMAKE_CXX_FLAGS_RELEASE "-O0 -g1 -DNDEBUG") # compiles in a third of the time, and reports read better
  add_compile_options(-fsanitize=${SKEIN_SANITIZE} -fno-omit-frame-pointer)
  add_link_options(-fsanitize=${SKEIN_SANITIZE})
  if(SKEIN_SANITIZE MATCHES "undefined")
    add_compile_options(-fno-sanitize-recover=undefined)
    set(ignored "${CMAKE_CURRENT_LIST_DIR}/ubsan-ignore.txt")
    if(CMAKE_GENERATOR STREQUAL "Ninja") # it runs every compiler in the build folder, and ccache leaves this path as it is
      cmake_path(RELATIVE_PATH ignored BASE_DIRECTORY "${CMAKE_BINARY_DIR}")
    endif()
    add_compile_options("$<$<CXX_COMPILER_ID:Clang>:-fsanitize-ignorelist=${ignored}>")
  endif()
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    add_compile_options(-Wno-maybe-uninitialized) # g++ 12 sees it in its own <regex> when it instruments
  endif()
endif()

set(as_released "$<CONFIG:Release>")
if(SKEIN_SANITIZE)
  set(as_released 0)
endif()

# For code that runs in tests only: it compiles in half the time, and nobody waits for it.
add_library(skein_test_flags INTERFACE)
target_link_libraries(skein_test_flags INTERFACE skein_flags)
target_compile_options(skein_test_flags INTERFACE -O0 -U_FORTIFY_SOURCE)

# See strings.cc. Link options stand before a program's own objects.
add_library(skein_strings OBJECT EXCLUDE_FROM_ALL "${CMAKE_CURRENT_LIST_DIR}/strings.cc")
target_compile_options(skein_strings PRIVATE -O2 -fPIC -fno-semantic-interposition)
set(unoptimised skein_test_flags)
if(SKEIN_SANITIZE AND NOT SKEIN_FUZZ)
  set(unoptimised skein_flags)
endif()
target_link_options(${unoptimised} INTERFACE $<TARGET_OBJECTS:skein_strings>)
set_property(TARGET ${unoptimised} PROPERTY INTERFACE_LINK_DEPENDS "${CMAKE_CURRENT_LIST_DIR}/strings.cc")
add_dependencies(${unoptimised} skein_strings)

# See c11_threads.cc. Every build has the target, so that lint knows the source.
add_library(skein_c11_threads OBJECT EXCLUDE_FROM_ALL "${CMAKE_CURRENT_LIST_DIR}/c11_threads.cc")
if(SKEIN_SANITIZE MATCHES "thread")
  target_link_options(skein_flags INTERFACE $<TARGET_OBJECTS:skein_c11_threads>)
  set_property(TARGET skein_flags APPEND PROPERTY INTERFACE_LINK_DEPENDS "${CMAKE_CURRENT_LIST_DIR}/c11_threads.cc")
  add_dependencies(skein_flags skein_c11_threads)
endif()

# What is not released is linked by mold, in a quarter of the time.
find_program(SKEIN_MOLD mold)
if(SKEIN_MOLD AND NOT CMAKE_CROSSCOMPILING)
  target_link_options(skein_test_flags INTERFACE -fuse-ld=mold)
  add_link_options($<$<NOT:${as_released}>:-fuse-ld=mold>)
endif()

# Of a template that several objects have, the linker keeps the first copy. A test's own copy is not optimised, and would slow the product
# down by up to a half. Call this in a folder whose programs all have skein_test_flags: only mold takes libraries before their users.
macro(skein_link_tests_last)
  if(SKEIN_MOLD AND NOT CMAKE_CROSSCOMPILING)
    string(REPLACE "<OBJECTS>" "" CMAKE_CXX_LINK_EXECUTABLE "${CMAKE_CXX_LINK_EXECUTABLE}")
    string(APPEND CMAKE_CXX_LINK_EXECUTABLE " <OBJECTS>")
  endif()
endmacro()

# For code that does not run for each message, such as configuration and the admin API. It compiles in half the time.
# It must not use a header that was precompiled at another level: g++ 12 would silently take that level.
# At -Og g++ 14 cannot inline what xxHash wants always inlined.
set(SKEIN_COLD_FLAGS $<${as_released}:-Og> -DXXH_NO_INLINE_HINTS=1)

# For the code in which tests under a sanitizer spend their time: what runs for each message, the simulator and the shard harness.
if(SKEIN_SANITIZE)
  set(SKEIN_HOT_FLAGS -O1)
endif()

if(SKEIN_FUZZ)
  if(NOT CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    message(FATAL_ERROR "SKEIN_FUZZ needs clang (libFuzzer): use the preset 'fuzz'")
  endif()
  add_compile_options(-fsanitize=fuzzer-no-link -O1)
endif()
