leat_test(pipeline SOURCES test_pipeline.c ${CMAKE_SOURCE_DIR}/tests/support/plan_build.c
          USES operators projections testkit engine)

# Whole jobs with their own tests, as users write them.
file(GLOB errors CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/jobs/errors*.lua)
leat_add_test(pipeline_errors COMMAND leat test tests/jobs/outbox_in.lua ${errors})
leat_add_test(pipeline_routing
              COMMAND leat test tests/jobs/routed.lua tests/jobs/routed_rows.lua
                      tests/jobs/outbox_payloads.lua examples/bookshop/orders.lua)
leat_add_test(pipeline_jobs
              COMMAND leat test tests/jobs/changes.lua tests/jobs/changes_computed.lua
                      tests/jobs/dedupe.lua tests/jobs/streams.lua
                      tests/jobs/deletions.lua tests/jobs/upgrade_defaults.lua
                      tests/jobs/ttl.lua tests/jobs/history.lua tests/jobs/forget.lua
                      tests/jobs/random/forget.lua tests/jobs/random/history.lua)
leat_add_test(pipeline_moved_fields
              COMMAND leat test tests/jobs/moved_fields.lua tests/jobs/moved_in_lua.lua
                      tests/jobs/cleared_columns.lua tests/jobs/headers.lua tests/jobs/process_state.lua
                      tests/jobs/moved_null_default.lua)
file(GLOB changelogs CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/jobs/changelog*.lua)
leat_add_test(pipeline_changelogs
              COMMAND leat test ${changelogs} tests/jobs/random/changelog.lua)
leat_add_test(chaos_changelogs
              COMMAND leat test --chaos tests/jobs/random/changelog.lua -k short TIER slow)
# The changes of materialized views, sorted on disk.
leat_add_test(pipeline_view_spills
              COMMAND leat test tests/jobs/view_changes.lua tests/jobs/view_reads.lua
              ENV LEAT_FAIL=view_small_runs)
# Entities, also with their events read back as on an external cluster.
set(entities tests/jobs/entities/bank.lua tests/jobs/entities/time.lua
    tests/jobs/entities/deadline.lua tests/jobs/entities/saga.lua examples/nursery/nursery.lua)
leat_add_test(entities COMMAND leat test --strict ${entities})
leat_add_test(entities_read_back
              COMMAND env LEAT_FAIL=plain_event_offsets $<TARGET_FILE:leat> test ${entities}
              TIER crash)
leat_add_test(chaos_entities COMMAND leat test --chaos ${entities} TIER crash)
leat_add_test(deadlines
              COMMAND leat test tests/jobs/deadlines.lua tests/jobs/deadlines_and_timers.lua)
leat_add_test(view_jobs
              COMMAND leat test tests/jobs/view_of_changelogs.lua tests/jobs/view_open_order.lua
                      tests/jobs/view_errors.lua tests/jobs/view_images.lua
                      tests/jobs/view_upgrade.lua tests/jobs/view_lookup_backlog.lua)
leat_add_test(text_functions COMMAND leat test tests/jobs/functions/text.lua)
leat_add_test(pipeline_http
              COMMAND leat test tests/jobs/http_requests.lua tests/jobs/http_responses.lua
                      tests/jobs/http_ids.lua tests/jobs/sinks/http_ids_of_timers.lua
                      tests/jobs/sinks/http_ids_of_joins.lua)
# The negative control: without occurrences, `leat test` reports a shared id in each file.
leat_add_test(pipeline_http_shared_ids
              COMMAND env LEAT_FAIL=sink_no_occurrence $<TARGET_FILE:leat> test
                      tests/jobs/sinks/http_ids_of_timers.lua tests/jobs/sinks/http_ids_of_joins.lua)
set_tests_properties(pipeline_http_shared_ids PROPERTIES PASS_REGULAR_EXPRESSION
                     "sink flushes have the same id.*sink unmatched have the same id")
# The rules of the job language, by subject.
file(GLOB semantics CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/jobs/semantics/*.lua)
leat_add_test(semantics COMMAND leat test ${semantics})
# The queries of NEXMark, which tests/bench measures.
file(GLOB nexmark CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/bench/nexmark/*.lua)
leat_add_test(nexmark COMMAND leat test ${nexmark})
leat_test(pipeline_raw SOURCES test_raw.c USES scripts operators projections testkit engine)
leat_add_test(pipeline_hostile
              COMMAND leat test tests/jobs/hostile.lua -k "other: ")
leat_add_test(pipeline_hostile_time
              COMMAND leat test tests/jobs/hostile.lua -k "time: ")
leat_test(pipeline_statements SOURCES test_statements.c driven.c
          USES scripts operators projections testkit engine)
leat_test(pipeline_writes SOURCES test_writes.c driven.c
          USES scripts operators projections testkit engine)
leat_test(pipeline_uncatchable SOURCES test_uncatchable.c driven.c
          USES scripts operators projections testkit engine)
leat_test(pipeline_memory SOURCES test_memory.c driven.c
          USES scripts operators projections testkit engine)
leat_test(sink_queue SOURCES test_sink_queue.c driven.c
          USES scripts operators projections testkit engine)
leat_test(join_blocks SOURCES test_join_blocks.c driven.c
          USES scripts operators projections testkit engine)
leat_test(restarts SOURCES test_restarts.c ${CMAKE_SOURCE_DIR}/tests/support/plan_build.c
          USES operators projections testkit engine SLICE LEAT_SLICE=1)
leat_test(pipeline_keyed SOURCES test_keyed.c ${CMAKE_SOURCE_DIR}/tests/support/plan_build.c
          USES operators projections testkit engine SLICE LEAT_SLICE=1)
leat_test(upgrades SOURCES test_upgrades.c USES scripts operators projections testkit engine)
leat_test(lineage SOURCES test_version_lineage_changes.c USES scripts operators projections testkit engine)
# The examples in all their variations. tests/crash/long does the same for the jobs above.
leat_add_test(chaos_examples
              COMMAND sh -c "exec $<TARGET_FILE:leat> test --chaos examples/*/job.lua"
              TIER slow)
leat_add_test(all_jobs
              COMMAND sh -c "exec $<TARGET_FILE:leat> test `ls tests/jobs/*.lua | grep -v hostile`"
              TIER crash)
leat_test(plan_lint SOURCES test_lint.c USES scripts operators projections testkit engine)

# No test of this directory can reach the time limit of a call, except those that are about it.
get_property(tests DIRECTORY PROPERTY TESTS)
set_property(TEST ${tests} APPEND PROPERTY ENVIRONMENT LEAT_CALL_MS=600000)
set_tests_properties(pipeline_hostile_time PROPERTIES ENVIRONMENT LEAT_CALL_MS=200)
leat_add_test(view_time_limit COMMAND leat test tests/views/time_limit.lua ENV LEAT_CALL_MS=200)
