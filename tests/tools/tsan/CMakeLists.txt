# The tests that exercise threads, under ThreadSanitizer (preset tsan). Other builds only compile
# the C files, so that they are linted.
add_library(tsan_race OBJECT deliberate_data_race.c)
target_link_libraries(tsan_race PRIVATE leat_flags)
add_library(tsan_c11_threads OBJECT c11_threads.c)
target_link_libraries(tsan_c11_threads PRIVATE leat_flags)
if(NOT LEAT_SANITIZE STREQUAL thread)
    return()
endif()

target_link_libraries(leat PRIVATE tsan_c11_threads)
foreach(symbols thrd_* mtx_* cnd_* call_once)
    target_link_options(leat PRIVATE LINKER:--export-dynamic-symbol=${symbols})
endforeach()

set(slots 2) # ThreadSanitizer makes a server several times slower
set(run ${CMAKE_CURRENT_SOURCE_DIR}/run)
add_executable(leat_with_race ${CMAKE_SOURCE_DIR}/runtime/app/main.c)
target_link_libraries(leat_with_race PRIVATE tsan_race leat_cli)

# tsan_unit(area name...) runs suites of the program test_AREA.
function(tsan_unit area)
    foreach(name IN LISTS ARGN)
        leat_add_test(${name}@tsan COMMAND ${run} $<TARGET_FILE:test_${area}> ${name} TIER races
                      AREA ${area} ENV LEAT_SEEDS=2)
    endforeach()
endfunction()

# tsan_outside(script argument... [OPTION...]) runs a script under tests/. CI runs those that are
# in `slice`, and `make campaigns` the others.
set(slice smoke decode_ahead_thread rebuild_switchover pipelined_commit produce_paths live_queries
    keyed_stripes memory_budget backup command_routes kafka_login coordinators)
function(tsan_outside script)
    string(REGEX REPLACE "^e2e/(cluster|external)/.*" "\\1" directory ${script})
    string(REGEX REPLACE "/.*" "" directory ${directory})
    cmake_path(GET script STEM stem)
    set(tier races)
    if(stem IN_LIST slice)
        set(tier tsan)
    endif()
    leat_outside_test(${directory}_${stem}@tsan ../../${script} ${ARGN} LAUNCHER ${run} TIER ${tier})
endfunction()

leat_outside_test(tsan_control ../../e2e/smoke.py ENV LEAT=$<TARGET_FILE:leat_with_race>
                  LAUNCHER ${run} TIER tsan)
set_tests_properties(tsan_control PROPERTIES PASS_REGULAR_EXPRESSION
                     "data race [^\n]*tests/tools/tsan/deliberate_data_race.c.*failed: ThreadSanitizer wrote a report")

tsan_unit(io io io_fs_pool)
tsan_unit(log log_flusher log_cleaner)
tsan_unit(broker broker_roles broker_slow_disk_isolation broker_txns)
tsan_unit(http http_server)
tsan_unit(connect embedded)
tsan_unit(engine engine_write_queue)
tsan_unit(replication replica)
tsan_unit(shipper shipper)
tsan_unit(cluster peer_channel raft_thread)

tsan_outside(e2e/smoke.py ENV LEAT_SCOUT=always LEAT_WORKERS=4)
tsan_outside(e2e/broker/compaction.py -k a_table_is_rebuilt -k of_each_codec)
tsan_outside(e2e/jobs/decode_ahead_thread.py Json Avro Lookups)
tsan_outside(e2e/jobs/keyed_stripes.py Results Failures.test_a_record_that_fails_is_parked)
tsan_outside(e2e/jobs/rebuild_switchover.py -k differing_outputs -k a_hold_lasts)
tsan_outside(e2e/jobs/rebuild_table_differences.py -k an_unexplained_difference)
tsan_outside(e2e/jobs/state_migration.py -k parked_records_count_once)
tsan_outside(crash/pipelined_commit.py errors 9 --seed 7 RANDOM_FAULTS)
tsan_outside(e2e/api/produce_paths.py)
tsan_outside(e2e/api/http_api.py Disconnects)
tsan_outside(e2e/api/live_queries.py -k a_snapshot -k reconnecting -k reloads)
tsan_outside(e2e/api/live_tables.py -k a_cascade -k an_unrelated_row)
tsan_outside(e2e/api/complete_results.py -k a_merge_of_shards -k a_late_error)
tsan_outside(e2e/api/dlq_outbox_routes.py -k many_are_edited -k finish_a_task)
tsan_outside(e2e/operate/monitoring.py -k a_parked_record -k test_history NEEDS promtool)
tsan_outside(e2e/operate/memory_budget.py Threads ENV LEAT_SCOUT=always)
tsan_outside(e2e/operate/backup.py -k the_manifest -k removes_meanwhile)
tsan_outside(e2e/connect/postgres_outbox.py -k old_rows -k polling_passes)
tsan_outside(e2e/external/server_lifecycle.py -k reloading -k a_shadow_version -k until_end)

# Sinks, commands, logins and TLS listeners.
tsan_outside(crash/sink_faults.py kill 2 --seed 7 RANDOM_FAULTS)
tsan_outside(crash/commands.py deploy 3 --seed 7 RANDOM_FAULTS)
tsan_outside(e2e/commands/command_routes.py)
tsan_outside(e2e/security/kafka_login.py)
tsan_outside(e2e/security/http_open_streams.py)

# Whole replicated servers, and whole nodes with jobs and sinks through failovers.
tsan_outside(e2e/external/failover.py Quick)
tsan_outside(e2e/cluster/sinks.py 3 --seed 7)
tsan_outside(e2e/cluster/coordinators.py)
