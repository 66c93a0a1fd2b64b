# SPDX-License-Identifier: Apache-2.0
#
# Registers tests with ctest, which is the only list of them:
#
#   leat_add_test(name COMMAND ... [OPTION...])              any command
#   leat_outside_test(name script argument... [OPTION...]    a Python program that tests the real
#       [LAUNCHER program] [PIP download | DEBIAN])          binary (tests/support/server.py)
#   leat_outside_tests(prefix script... [VARIANT variant]    the same for each script, named
#       [WITH argument... OPTION...])                        PREFIX_SCRIPT
#   leat_campaign(name script argument...                    a script that takes --seed: a short
#       SHORT argument... LONG argument... [PART part]       run for `make campaigns`, and long ones
#       [NEEDS download...] [LONG_NEEDS download...])        with new seeds
#   leat_suites(directory USES layer... [EXCEPT file...])    the program test_DIRECTORY. Each function
#       [ONLY test_PROGRAM.c]                                suite_NAME in it is the test NAME, with
#                                                            the TIER or SLICE in ${options_NAME}
#   leat_fuzzer(name SOURCES ... USES layer...)              a libFuzzer target
#
# The options:
#
#   TIER tier...         the tiers of tests/tiers.txt that run the test
#   SLOTS number         its servers, or 3 if it computes all the time; a core has five slots. The
#                        default is the directory's variable `slots`, or 1
#   AREA area            the label for `make test AREA=`; by default, the name of the directory
#   ENV name=value...    environment variables
#   NEEDS download...    what the test uses of tests/install/downloads.py; fetched before it runs
#   RANDOM_FAULTS        the test draws failpoints at random, so some may never act
#
# NAME@VARIANT is the test NAME with another size, build or peer. tests/tools/run-test runs each test.
# Its `python3` is the download `python`, which outside the fast tier also has the `libraries`.

# Reads the rows of a table in tests/ that match the pattern.
function(read_table variable file pattern)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/${file})
    file(STRINGS ${CMAKE_SOURCE_DIR}/tests/${file} rows REGEX "${pattern}")
    set(${variable} "${rows}" PARENT_SCOPE)
endfunction()

read_table(controls controls.txt "^[a-z0-9_]+ +[a-z]")
read_table(tiers tiers.txt "^[a-z]")
list(TRANSFORM tiers REPLACE " .*" "")
# ctest starts the long tests first. The time on any build is good enough for that.
read_table(times times.txt "^[a-z]+ [0-9.]+ [0-9][0-9]* ")
foreach(row IN LISTS times)
    string(REGEX MATCH "([0-9]+) ([^ ]+)$" row "${row}")
    set_property(GLOBAL PROPERTY seconds_${CMAKE_MATCH_2} ${CMAKE_MATCH_1})
endforeach()

set(downloads ${CMAKE_SOURCE_DIR}/build/downloads)
if(DEFINED ENV{LEAT_DOWNLOADS})
    set(downloads $ENV{LEAT_DOWNLOADS})
endif()

# Adds one ctest test with the options that the caller has parsed. The timeout only ends a hang.
function(register_test name tiers_of_test runner_options)
    set(timeout 1800)
    if(NOT tiers_of_test MATCHES "fast|lint|optimised|tsan|campaigns|slow|races"
       OR (sanitizers IN_LIST tiers_of_test AND CMAKE_BUILD_TYPE STREQUAL Debug))
        set(timeout 3600)
    endif()
    if(A_RANDOM_FAULTS)
        list(APPEND runner_options --random-faults)
    endif()
    add_test(NAME ${name} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
             COMMAND ${Python3_EXECUTABLE} -S ${CMAKE_SOURCE_DIR}/tests/tools/run-test ${runner_options}
                     --times ${CMAKE_BINARY_DIR}/test-times.txt ${name} ${A_COMMAND} ${ARGN})
    list(TRANSFORM tiers_of_test PREPEND tier:)
    list(APPEND A_NEEDS python)
    if(NOT fast IN_LIST A_TIER)
        list(APPEND A_NEEDS libraries)
    endif()
    list(JOIN A_NEEDS , needs)
    list(TRANSFORM A_NEEDS PREPEND needs:)
    set_tests_properties(${name} PROPERTIES TIMEOUT ${timeout} SKIP_RETURN_CODE 77
                         LABELS "${tiers_of_test};area:${A_AREA};${A_NEEDS}"
                         ENVIRONMENT_MODIFICATION PATH=path_list_prepend:${downloads}/python/bin
                         ENVIRONMENT "LEAT_NEEDS=${needs};${A_ENV}")
    # A test with more slots comes first, since the others would take each slot as it becomes free.
    # One that has not been timed may be long.
    get_property(seconds GLOBAL PROPERTY seconds_${name})
    if("${seconds}" STREQUAL "")
        set(seconds 60)
    endif()
    math(EXPR cost "${A_SLOTS} * 10000 + ${seconds}")
    set_tests_properties(${name} PROPERTIES COST ${cost} PROCESSORS ${A_SLOTS})
endfunction()

# Adds a test for the rows of tests/controls.txt that have this test and the same arguments.
function(register_controls name)
    list(FILTER controls INCLUDE REGEX "^[^ ]+ +${name}( |$)")
    set_property(GLOBAL APPEND PROPERTY registered_controls ${controls})
    foreach(row IN LISTS controls)
        separate_arguments(row UNIX_COMMAND "${row}")
        list(POP_FRONT row switch test)
        string(JOIN . variant control ${row})
        string(REPLACE .-k. . variant ${variant})
        list(APPEND variants ${variant})
        list(APPEND options_${variant} --control ${switch})
        set(arguments_${variant} ${row})
    endforeach()
    list(REMOVE_DUPLICATES variants)
    foreach(variant IN LISTS variants)
        register_test(${name}@${variant} controls "${options_${variant}}" ${arguments_${variant}})
    endforeach()
endfunction()

function(require_registered_controls)
    get_property(registered GLOBAL PROPERTY registered_controls)
    list(REMOVE_ITEM controls "" ${registered})
    if(controls)
        message(FATAL_ERROR "tests/controls.txt: these rows name no test: ${controls}")
    endif()
endfunction()

function(leat_add_test name)
    cmake_parse_arguments(PARSE_ARGV 1 A "RANDOM_FAULTS" "AREA;SLOTS" "COMMAND;ENV;NEEDS;TIER")
    if(NOT A_TIER)
        set(A_TIER fast)
    endif()
    foreach(tier IN LISTS A_TIER)
        if(NOT tier IN_LIST tiers)
            message(FATAL_ERROR "test ${name}: tests/tiers.txt has no tier ${tier}")
        endif()
    endforeach()
    if(fast IN_LIST A_TIER OR NOT (A_SLOTS OR slots))
        set(A_SLOTS 1)
    elseif(NOT A_SLOTS)
        set(A_SLOTS ${slots})
    endif()
    if(NOT A_AREA)
        get_filename_component(A_AREA ${CMAKE_CURRENT_SOURCE_DIR} NAME)
    endif()
    list(GET A_COMMAND 0 program)
    if(TARGET ${program})
        list(TRANSFORM A_COMMAND REPLACE ".+" $<TARGET_FILE:${program}> AT 0)
    endif()
    register_test(${name} "${A_TIER}" "")
    register_controls(${name})
endfunction()

set(on_release LEAT=${CMAKE_SOURCE_DIR}/build/leat LEAT_BUILD_KIND=release)

# The script's path is relative to the calling directory. PIP names the download whose Python runs
# the script, and DEBIAN chooses Debian's Python, to test Debian's clients. By default, CI runs it
# on the optimised test build, and `make check-long` under the sanitizers and on the release build.
function(leat_outside_test name script)
    cmake_parse_arguments(O "DEBIAN;RANDOM_FAULTS" "AREA;LAUNCHER;PIP;SLOTS" "ENV;NEEDS;TIER" ${ARGN})
    if(NOT O_TIER)
        set(O_TIER optimised sanitizers release)
    endif()
    cmake_path(ABSOLUTE_PATH script NORMALIZE)
    set(python python3)
    if(O_PIP)
        list(APPEND python ${CMAKE_SOURCE_DIR}/tests/install/use ${O_PIP} python)
    elseif(O_DEBIAN)
        set(python /usr/bin/python3)
    endif()
    set(test COMMAND ${O_LAUNCHER} ${python} ${script} ${O_UNPARSED_ARGUMENTS} AREA ${O_AREA}
             NEEDS ${O_PIP} ${O_NEEDS} SLOTS ${O_SLOTS})
    if(O_RANDOM_FAULTS)
        list(APPEND test RANDOM_FAULTS)
    endif()
    list(APPEND test ENV PYTHONDONTWRITEBYTECODE=1 LEAT_BUILD=${CMAKE_BINARY_DIR})
    if(release IN_LIST O_TIER)
        leat_add_test(${name}@release ${test} ${on_release} ${O_ENV} TIER release)
        list(REMOVE_ITEM O_TIER release)
    endif()
    if(O_TIER)
        leat_add_test(${name} ${test} LEAT=$<TARGET_FILE:leat>
                      LEAT_BUILD_KIND=$<IF:$<STREQUAL:$<CONFIG>,Debug>,sanitized,optimised>
                      ${O_ENV} TIER ${O_TIER})
    endif()
endfunction()

function(leat_outside_tests prefix)
    cmake_parse_arguments(EACH "" "VARIANT" "WITH" ${ARGN})
    foreach(script IN LISTS EACH_UNPARSED_ARGUMENTS)
        cmake_path(GET script STEM stem)
        string(JOIN @ name ${prefix}_${stem} ${EACH_VARIANT})
        leat_outside_test(${name} ${script} ${EACH_WITH})
    endforeach()
endfunction()

# The long run belongs to PART, or else to the part that its directory names in `campaign_part`.
set(campaign_part faults)
function(leat_campaign name)
    cmake_parse_arguments(C "" "PART" "SHORT;LONG;NEEDS;LONG_NEEDS" ${ARGN})
    if(NOT C_PART)
        set(C_PART ${campaign_part})
    endif()
    leat_outside_test(${name} ${C_UNPARSED_ARGUMENTS} ${C_SHORT} --seed 7
                      TIER campaigns RANDOM_FAULTS NEEDS ${C_NEEDS})
    leat_outside_test(${name}@long ${C_UNPARSED_ARGUMENTS} ${C_LONG} --seed {seed}
                      TIER ${C_PART} soak RANDOM_FAULTS NEEDS ${C_NEEDS} ${C_LONG_NEEDS})
endfunction()

# SLICE gives the settings of a short run for `make test`, as arguments or as name=value.
function(add_suite name program area)
    cmake_parse_arguments(S "" "TIER" "SLICE" ${ARGN})
    if(S_SLICE)
        set(variables ${S_SLICE})
        list(FILTER variables INCLUDE REGEX "=")
        list(FILTER S_SLICE EXCLUDE REGEX "=")
        leat_add_test(${name}@fast COMMAND ${program} ${name} ${S_SLICE} ENV ${variables}
                      AREA ${area})
        set(S_TIER slow)
    endif()
    leat_add_test(${name} COMMAND ${program} ${name} TIER ${S_TIER} AREA ${area})
endfunction()

# Writes the table that tests/support/suite_main.c searches, and the prototypes of the suites.
function(write_suite_table stem signatures)
    foreach(signature IN LISTS signatures)
        string(APPEND prototypes "${signature};\n")
        string(REGEX REPLACE "int (suite_(.*))\\(void\\)" "{\"\\2\", \\1, NULL}," row "${signature}")
        string(REGEX REPLACE "int (suite_(.*))\\(.*" "{\"\\2\", NULL, \\1}," row "${row}")
        string(APPEND rows "    ${row}\n")
    endforeach()
    file(CONFIGURE OUTPUT ${stem}.h CONTENT "${prototypes}")
    file(CONFIGURE OUTPUT ${stem}.c CONTENT
         "#include \"tests/support/suite_main.h\"\nconst struct suite suites[] = {\n${rows}    {0}};\n")
endfunction()

function(leat_suites directory)
    cmake_parse_arguments(A "" "ONLY" "EXCEPT;USES" ${ARGN})
    get_filename_component(directory ${directory} ABSOLUTE)
    cmake_path(GET directory FILENAME area)
    set(program test_${area})
    file(GLOB sources CONFIGURE_DEPENDS ${directory}/*.c)
    list(TRANSFORM A_EXCEPT PREPEND ${directory}/)
    list(REMOVE_ITEM sources "" ${A_EXCEPT})
    if(A_ONLY)
        cmake_path(GET A_ONLY STEM program)
        set(sources ${directory}/${A_ONLY})
    endif()
    foreach(source IN LISTS sources)
        file(STRINGS ${source} found REGEX "^int suite_[a-z0-9_]+\\(.*\\)$")
        list(APPEND signatures ${found})
    endforeach()
    set(table ${CMAKE_CURRENT_BINARY_DIR}/${program}_suites)
    write_suite_table(${table} "${signatures}")

    add_executable(${program} ${table}.c)
    leat_unity(${program} ${sources})
    target_compile_options(${program} PRIVATE -include ${table}.h)
    list(TRANSFORM A_USES PREPEND leat_)
    target_link_libraries(${program} PRIVATE leat_suite_main ${A_USES} PkgConfig::CMOCKA)
    set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
    foreach(signature IN LISTS signatures)
        string(REGEX REPLACE "int suite_(.*)\\(.*" "\\1" name "${signature}")
        add_suite(${name} ${program} ${area} ${options_${name}})
    endforeach()
endfunction()

# Without LEAT_FUZZ a fuzzer is only compiled, by the linters, so that it keeps up with the code.
function(leat_fuzzer name)
    cmake_parse_arguments(A "" "" "SOURCES;USES;LIBS" ${ARGN})
    if(LEAT_FUZZ)
        add_executable(fuzz_${name} ${A_SOURCES})
        target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
        add_dependencies(fuzzers fuzz_${name})
        leat_add_test(fuzz_${name} TIER fuzz
                      COMMAND tests/fuzz/run $<TARGET_FILE:fuzz_${name}> {seed})
    else()
        add_library(fuzz_${name} OBJECT ${A_SOURCES})
    endif()
    foreach(use IN LISTS A_USES)
        target_link_libraries(fuzz_${name} PRIVATE leat_${use})
    endforeach()
    target_link_libraries(fuzz_${name} PRIVATE leat_flags ${A_LIBS})
endfunction()
