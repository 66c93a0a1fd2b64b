# SPDX-License-Identifier: Apache-2.0
cmake_minimum_required(VERSION 4.4)
project(leat VERSION 0.4.0 LANGUAGES C)
if(CMAKE_C_COMPILER_ID STREQUAL GNU AND CMAKE_C_COMPILER_VERSION VERSION_LESS 16)
    message(FATAL_ERROR "leat needs GCC 16, but this build directory uses ${CMAKE_C_COMPILER}, which "
                        "is ${CMAKE_C_COMPILER_VERSION}. Run `make clean` to choose the compiler again.")
endif()

option(LEAT_TESTING "Failpoints, fault injection and negative controls (never in a release)" OFF)
option(LEAT_WERROR "Warnings are errors" OFF)
option(LEAT_FUZZ "Build the libFuzzer targets (clang)" OFF)
set(LEAT_SANITIZE "" CACHE STRING "Comma-separated -fsanitize= list")
set(LEAT_BIN_DIR "" CACHE PATH "Where the leat binary goes (default: the build folder)")

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
# The linker's own list of dependencies splits a path at its spaces, so each make would link again.
set(CMAKE_LINK_DEPENDS_USE_LINKER OFF)

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(leat)
include(missing_feature)

cmake_host_system_information(RESULT LEAT_DISTRIBUTION QUERY DISTRIB_VERSION_CODENAME)
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(Python3 3.15 REQUIRED COMPONENTS Interpreter)
# A launcher such as pyenv's takes longer than many of the scripts do.
execute_process(COMMAND ${Python3_EXECUTABLE} -c "import sys; print(sys.executable, end='')"
                OUTPUT_VARIABLE Python3_EXECUTABLE COMMAND_ERROR_IS_FATAL ANY)
pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv>=1.44)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(LZ4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(SNAPPY REQUIRED IMPORTED_TARGET snappy)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET libpcre2-8)
pkg_check_modules(MD REQUIRED IMPORTED_TARGET libmd)
pkg_check_modules(MHD REQUIRED libmicrohttpd)   # headers only: loaded at run time
pkg_check_modules(GNUTLS REQUIRED gnutls>=3.7)   # headers only: loaded at run time
find_path(PQ_INCLUDE_DIR libpq-fe.h PATH_SUFFIXES postgresql REQUIRED)   # loaded at run time
pkg_check_modules(RDKAFKA REQUIRED IMPORTED_TARGET rdkafka)   # headers only: loaded at run time
pkg_check_modules(CURL REQUIRED libcurl)   # headers only: loaded at run time
pkg_check_modules(EDIT REQUIRED libedit)   # headers only: loaded at run time
pkg_check_modules(B2 REQUIRED libb2)   # headers only: loaded at run time
pkg_search_module(MSGPACK REQUIRED IMPORTED_TARGET msgpack msgpack-c)
include(lua)
include(sqlite)
include(libraft)

add_subdirectory(runtime)
add_subdirectory(operators)
add_subdirectory(projections)
add_subdirectory(scripts)
add_subdirectory(tests/bench)
include(install)

if(LEAT_TESTING)
    enable_testing()
    pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
    add_subdirectory(tests)
endif()
leat_add_units()
