# Tests of the real binary from outside. Each script is one test, and its directory is its area.
leat_outside_test(e2e_smoke tests/e2e/smoke.py TIER fast)

# Scripts that are run by hand, by tests/long or by the scripts it calls, or that are added below.
set(elsewhere docs outbox_cleanup postgres_memory postgres_troubleshooting old_release_datadirs)
# Scripts that are too slow under the sanitizers.
set(optimised state_migration dead_letter_scenario docs_command example_readmes secured_commands
    view_operations live_views)
file(GLOB scripts CONFIGURE_DEPENDS */*.py)
foreach(script IN LISTS scripts)
    cmake_path(GET script STEM name)
    cmake_path(GET script PARENT_PATH directory)
    cmake_path(GET directory FILENAME area)
    if(name IN_LIST optimised)
        leat_outside_test(e2e_${name} ${script} AREA ${area} TIER crash)
    elseif(NOT name IN_LIST elsewhere)
        leat_outside_test(e2e_${name} ${script} AREA ${area})
    endif()
endforeach()
set_property(TEST e2e_language_reference APPEND PROPERTY ENVIRONMENT LEAT_BUILD=${CMAKE_BINARY_DIR})

leat_outside_test(e2e_golden tests/e2e/operate/old_release_datadirs.py Golden AREA operate TIER fast)
leat_outside_test(e2e_golden_postgres tests/e2e/operate/old_release_datadirs.py WithPostgres AREA operate)
leat_outside_test(e2e_golden_explain tests/e2e/cli/explain.py Trees AREA cli TIER fast)
# Under the sanitizers, only the case that goes through the most code.
leat_outside_test(e2e_state_migration_parked tests/e2e/jobs/state_migration.py -k records_count_once
                  AREA jobs)
leat_outside_test(e2e_search_speed tests/bench/topic_record_search.py AREA api)
