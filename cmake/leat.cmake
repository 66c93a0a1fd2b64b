# SPDX-License-Identifier: Apache-2.0
#
# The functions that the CMakeLists.txt of each directory is written with:
#
#   leat_layer(name USES layer... LIBS pkg...)               a static library of all C files in and
#       [GENERATED file...] [EXCEPT file...] [SOURCES ...]   below the directory, or of SOURCES
#   leat_embed(name path)                                    a file as an array, in ${embedded_c}
#   leat_add_test(name COMMAND ... [TIER tier]               a ctest test, labelled with its tier
#       [AREA area] [ENV name=value...])                     and area
#   leat_test(name SOURCES ... USES layer... [LIBS pkg...]   a cmocka program; SLICE gives the
#       [TIER tier] [SLICE argument|name=value...])          settings of a short run for `make test`
#   leat_fuzzer(name SOURCES ... USES layer...)              a libFuzzer target

add_library(leat_flags INTERFACE)
target_include_directories(leat_flags INTERFACE ${CMAKE_SOURCE_DIR})
target_compile_definitions(leat_flags INTERFACE _GNU_SOURCE LEAT_VERSION="${PROJECT_VERSION}")
target_compile_options(leat_flags INTERFACE
    -Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes -Wvla -Wundef
    -Wimplicit-fallthrough -fno-common)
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
endif()
if(LEAT_SANITIZE)
    target_compile_options(leat_flags INTERFACE
        -fsanitize=${LEAT_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
    target_link_options(leat_flags INTERFACE -fsanitize=${LEAT_SANITIZE})
endif()
# The tests start leat thousands of times. As a position-independent executable, it would first
# apply a million relocations to the sanitizers' descriptors, which takes 30 ms.
if(LEAT_SANITIZE STREQUAL "address,undefined")
    target_link_options(leat_flags INTERFACE -no-pie)
endif()
# A test build links some 200 programs, which takes minutes with the default linker. mold 1.10 is no
# alternative: it can start the RELRO segment at an unmapped .tbss, and such a program never loads.
if(LEAT_TESTING)
    include(CheckLinkerFlag)
    check_linker_flag(C -fuse-ld=lld LEAT_HAVE_LLD)
    if(LEAT_HAVE_LLD)
        target_link_options(leat_flags INTERFACE -fuse-ld=lld)
    endif()
endif()

function(leat_layer name)
    cmake_parse_arguments(A "" "" "SOURCES;GENERATED;EXCEPT;USES;LIBS" ${ARGN})
    if(NOT A_SOURCES)
        file(GLOB_RECURSE A_SOURCES CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.c)
        list(REMOVE_ITEM A_SOURCES "" ${A_EXCEPT})
    endif()
    add_library(leat_${name} STATIC ${A_SOURCES} ${A_GENERATED})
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

# The tiers, of which `fast` is the default:
#
#   fast    `make test`                          on the dev build
#   slow    `make test-all`, `make test AREA=`   on the dev build
#   crash   `make test-all`                      on the optimised build, preset crash
#   tsan    `make test-all`                      under ThreadSanitizer
#
# The area defaults to the name of the directory. The timeout only ends a test that hangs. Exit code
# 77 means that the test cannot run on this machine and has printed the reason.
function(leat_add_test name)
    cmake_parse_arguments(PARSE_ARGV 1 A "" "TIER;AREA" "COMMAND;ENV")
    if(NOT A_TIER)
        set(A_TIER fast)
    elseif(NOT A_TIER MATCHES "^(fast|slow|crash|tsan)$")
        message(FATAL_ERROR "test ${name}: no target runs the tier ${A_TIER}")
    endif()
    if(NOT A_AREA)
        get_filename_component(A_AREA ${CMAKE_CURRENT_SOURCE_DIR} NAME)
    endif()
    add_test(NAME ${name} COMMAND ${A_COMMAND} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
    set_tests_properties(${name} PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77
                         LABELS "tier:${A_TIER};area:${A_AREA}" ENVIRONMENT "${A_ENV}")
endfunction()

function(leat_test name)
    cmake_parse_arguments(A "" "TIER" "SOURCES;USES;LIBS;SLICE" ${ARGN})
    add_executable(test_${name} ${A_SOURCES})
    foreach(use IN LISTS A_USES)
        target_link_libraries(test_${name} PRIVATE leat_${use})
    endforeach()
    target_link_libraries(test_${name} PRIVATE leat_flags PkgConfig::CMOCKA ${A_LIBS})
    if(A_SLICE)
        set(variables ${A_SLICE})
        list(FILTER variables INCLUDE REGEX "=")
        list(FILTER A_SLICE EXCLUDE REGEX "=")
        leat_add_test(${name}_slice COMMAND test_${name} ${A_SLICE} ENV ${variables})
        set(A_TIER slow)
    endif()
    leat_add_test(${name} COMMAND test_${name} TIER ${A_TIER})
endfunction()

# Without LEAT_FUZZ a fuzzer is only compiled, so that it keeps up with the code and is linted.
function(leat_fuzzer name)
    cmake_parse_arguments(A "" "" "SOURCES;USES;LIBS" ${ARGN})
    if(LEAT_FUZZ)
        add_executable(fuzz_${name} ${A_SOURCES})
        target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    else()
        add_library(fuzz_${name} OBJECT ${A_SOURCES})
    endif()
    foreach(use IN LISTS A_USES)
        target_link_libraries(fuzz_${name} PRIVATE leat_${use})
    endforeach()
    target_link_libraries(fuzz_${name} PRIVATE leat_flags ${A_LIBS})
endfunction()
