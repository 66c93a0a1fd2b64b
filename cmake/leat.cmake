# SPDX-License-Identifier: Apache-2.0
#
# The functions that the CMakeLists.txt of each directory is written with:
#
#   leat_layer(name USES layer... LIBS pkg...)               a static library of all C files in and
#       [GENERATED file...] [EXCEPT file...] [SOURCES ...]   below the directory, or of SOURCES
#       [ALONE file...]                                      files that a test links without the rest
#   leat_unity(target file...)                               compiles the files as a few units
#   leat_embed(name path)                                    a file as an array, in ${embedded_c}
#
# cmake/tests.cmake has those for tests.

add_library(leat_flags INTERFACE)
target_include_directories(leat_flags INTERFACE ${CMAKE_SOURCE_DIR})
target_compile_definitions(leat_flags INTERFACE _GNU_SOURCE LEAT_VERSION="${PROJECT_VERSION}")
target_compile_options(leat_flags INTERFACE
    -Wall -Wextra -Wconversion -Wstrict-prototypes -Wmissing-prototypes -Wvla -Wundef
    -Wimplicit-fallthrough -fno-common)
# In a unit, -Wshadow would also see the statics of other files. tests/tools/lint gives it to each file.
target_compile_options(leat_flags INTERFACE $<$<C_COMPILER_ID:GNU>:-Wshadow=local>)
# A job gives the same results on every processor. On ARM64, GCC would make `char` unsigned, and
# would round a multiplication and an addition once instead of twice.
target_compile_options(leat_flags INTERFACE -fsigned-char -ffp-contract=off)
target_link_libraries(leat_flags INTERFACE Threads::Threads m)
if(LEAT_WERROR)
    target_compile_options(leat_flags INTERFACE -Werror)
endif()
if(LEAT_TESTING)
    target_compile_definitions(leat_flags INTERFACE LEAT_TESTING=1)
else()
    target_compile_definitions(leat_flags INTERFACE LEAT_TESTING=0)
    # A release does not depend on where it was built.
    target_compile_options(leat_flags INTERFACE -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
    # GCC would clear an event or a view with `rep stos`, which is several times slower than stores.
    if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
        target_compile_options(leat_flags INTERFACE -mstringop-strategy=libcall)
    endif()
endif()
if(LEAT_SANITIZE)
    target_compile_options(leat_flags INTERFACE
        -fsanitize=${LEAT_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
    target_link_options(leat_flags INTERFACE -fsanitize=${LEAT_SANITIZE})
endif()
# Processors convert a float beyond an integer's range differently, and GCC's UBSan leaves this out.
if(LEAT_SANITIZE MATCHES undefined)
    target_compile_options(leat_flags INTERFACE -fsanitize=float-cast-overflow)
endif()
# The tests start leat thousands of times. UBSan's messages need 40 MB of descriptors, which ASan
# would register at each start and scan for leaks at each exit, so UBSan traps instead. A
# position-independent executable would also have to relocate ASan's own descriptors.
if(LEAT_SANITIZE STREQUAL "address,undefined")
    target_compile_options(leat_flags INTERFACE -fsanitize-undefined-trap-on-error)
    add_library(sanitizer_options OBJECT ${CMAKE_SOURCE_DIR}/tests/support/sanitizer_options.c)
    target_link_libraries(leat_flags INTERFACE sanitizer_options $<TARGET_OBJECTS:sanitizer_options>)
    target_link_options(leat_flags INTERFACE -no-pie)
endif()
# The default linker takes seconds for each program of a test build. mold 1.10 is no alternative:
# it can start the RELRO segment at an unmapped .tbss, and such a program never loads.
if(LEAT_TESTING)
    include(CheckLinkerFlag)
    check_linker_flag(C -fuse-ld=lld LEAT_HAVE_LLD)
    if(LEAT_HAVE_LLD)
        target_link_options(leat_flags INTERFACE -fuse-ld=lld)
    endif()
endif()

function(leat_unity target)
    foreach(source IN LISTS ARGN)
        cmake_path(ABSOLUTE_PATH source NORMALIZE)
        cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${CMAKE_SOURCE_DIR})
        string(APPEND row " ${source}")
    endforeach()
    set_property(GLOBAL APPEND_STRING PROPERTY unity_targets "${target}${row}\n")
endfunction()

# Gives each target of leat_unity its translation units, after all directories have been read.
function(leat_add_units)
    set(units ${CMAKE_BINARY_DIR}/units)
    get_property(targets GLOBAL PROPERTY unity_targets)
    file(WRITE ${units}/targets.txt "${targets}")
    execute_process(COMMAND ${Python3_EXECUTABLE} -S ${CMAKE_SOURCE_DIR}/cmake/unity.py
                            ${CMAKE_SOURCE_DIR} ${units}
                    OUTPUT_VARIABLE rows COMMAND_ERROR_IS_FATAL ANY)
    string(REGEX MATCHALL "[^\n]+" rows "${rows}")
    foreach(row IN LISTS rows)
        string(REGEX MATCH "^[^.]+" target ${row})
        target_sources(${target} PRIVATE ${units}/${row})
    endforeach()
endfunction()

function(leat_layer name)
    cmake_parse_arguments(A "" "" "SOURCES;GENERATED;EXCEPT;ALONE;USES;LIBS" ${ARGN})
    if(NOT A_SOURCES)
        file(GLOB_RECURSE A_SOURCES CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.c)
        list(REMOVE_ITEM A_SOURCES "" ${A_EXCEPT} ${A_ALONE})
    endif()
    add_library(leat_${name} STATIC ${A_GENERATED} ${A_ALONE})
    leat_unity(leat_${name} ${A_SOURCES})
    target_link_libraries(leat_${name} PUBLIC leat_flags)
    foreach(use IN LISTS A_USES)
        target_link_libraries(leat_${name} PUBLIC leat_${use})
    endforeach()
    target_link_libraries(leat_${name} PUBLIC ${A_LIBS})
endfunction()

function(leat_embed name path)
    set(out ${CMAKE_CURRENT_BINARY_DIR}/${name}.c)
    add_custom_command(OUTPUT ${out}
        COMMAND ${CMAKE_COMMAND} "-DIN=\"${path}\"" -DOUT=${out} -DNAME=${name}
                -P ${CMAKE_SOURCE_DIR}/cmake/embed.cmake
        DEPENDS ${path} ${CMAKE_SOURCE_DIR}/cmake/embed.cmake
        WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
        VERBATIM)
    set(embedded_c ${embedded_c} ${out} PARENT_SCOPE)
endfunction()
