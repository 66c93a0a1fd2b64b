# SPDX-License-Identifier: Apache-2.0
#
# cmake -DOUT=FILE -P revision.cmake, in the source folder: writes the commit and its day as C. The
# file is touched only when they have changed. Sources without their history get "unknown".
cmake_minimum_required(VERSION 4.4)
if(EXISTS "${CMAKE_CURRENT_LIST_DIR}/../.git")
    execute_process(COMMAND git log -1 --abbrev=7 "--format=%h;%cs" OUTPUT_VARIABLE found
        OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
list(APPEND found unknown unknown)
list(GET found 0 commit)
list(GET found 1 day)
file(CONFIGURE OUTPUT "${OUT}" CONTENT
    "const char revision_commit[] = \"${commit}\", revision_day[] = \"${day}\";\n")
