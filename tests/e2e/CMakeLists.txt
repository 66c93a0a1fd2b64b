# SPDX-License-Identifier: Apache-2.0
# Tests of the real binary from outside. Each script is one test, and its directory is its area.
leat_outside_test(e2e_smoke smoke.py TIER fast release)

# The scripts that CI runs under the sanitizers, one of each area.
foreach(name http_api transactions commands entities cdc dlq lifecycle protobuf_jobs
             kafka_login postgres_writes)
    set(options_${name} TIER slow release)
endforeach()
# Scripts that measure memory, or are too slow under the sanitizers.
foreach(name state_migration dead_letter_scenario docs_command example_readmes secured_commands
             view_operations keyed_outputs live_views postgres_memory pending_handover
             finish_restore keyed_output_formats live_tables postgres_tables memory_budget)
    set(options_${name} TIER optimised release)
endforeach()
set(options_docs TIER optimised ENV ${on_release} LEAT_BUILD=${CMAKE_SOURCE_DIR}/build/release)
set(options_demo TIER optimised ENV ${on_release})
set(options_language_reference TIER optimised sanitizers) # it reads the files of its build
set(options_redacted_segments TIER optimised)
set(options_replay_copies TIER optimised sanitizers) # each case needs a failpoint
set(options_http_requests PIP webhooks)
set(options_monitoring NEEDS promtool)
set(options_outbox_cleanup TIER faults)

file(GLOB scripts CONFIGURE_DEPENDS */*.py)
list(FILTER scripts EXCLUDE REGEX "/(cluster|console|external|upgrade)/[^/]+$") # they list their own
foreach(script IN LISTS scripts)
    cmake_path(GET script STEM name)
    cmake_path(GET script PARENT_PATH directory)
    cmake_path(GET directory FILENAME area)
    leat_outside_test(e2e_${name} ${script} AREA ${area} ${options_${name}})
endforeach()
set_tests_properties(e2e_outbox_cleanup PROPERTIES RUN_SERIAL ON) # it depends on real time
leat_outside_test(e2e_search_speed ../bench/topic_record_search.py AREA api)

# Parts of those scripts, under the sanitizers.
leat_outside_test(e2e_old_release_datadirs@fast operate/old_release_datadirs.py
                  -k a_registry -k deliveries_an_entity AREA operate TIER fast)
leat_outside_test(e2e_explain@fast cli/explain.py Trees AREA cli TIER fast)
leat_outside_test(e2e_state_migration@sanitized jobs/state_migration.py -k records_count_once
                  AREA jobs TIER sanitizers)

# Larger sizes, other peers and new seeds.
leat_outside_tests(e2e api/live_views.py commands/positions_across_jobs.py sinks/routed_topics.py
                   schemas/debezium_topics.py VARIANT long WITH ENV LEAT_LONG=1 TIER faults)
leat_outside_test(e2e_live_tables@long api/live_tables.py ENV LEAT_LONG=1 LEAT_SEED={seed}
                  TIER faults)
leat_outside_test(e2e_many_parked@long sinks/many_parked.py ENV LEAT_LONG=1 TIER faults)
leat_outside_test(e2e_failing_keys@long sinks/failing_keys.py HalfFail ENV LEAT_LONG=1 TIER faults)
leat_outside_test(e2e_keyed_outputs@long jobs/keyed_outputs.py Memory ENV LEAT_LONG=1 TIER faults)
leat_outside_test(e2e_pending_handover@long jobs/pending_handover.py Memory ENV LEAT_LONG=1
                  TIER faults)
leat_outside_test(e2e_memory_budget@long operate/memory_budget.py Results
                  ENV LEAT_LONG=1 LEAT_SEED={seed} TIER faults)
leat_outside_test(e2e_memory_budget@hundred operate/memory_budget.py -k busy_jobs
                  ENV LEAT_LONG=1 TIER release)
leat_outside_test(e2e_backfill@long sinks/backfill.py Appends ENV LEAT_LONG=1 TIER faults)
leat_outside_test(e2e_postgres_tables@long sinks/postgres_tables.py FailingKeys ENV LEAT_LONG=1
                  TIER faults)
leat_outside_test(e2e_paging@long api/paging.py Orders Groups ENV LEAT_LONG=1 TIER faults)
leat_outside_test(e2e_tls@long security/tls.py -k HalfOpen ENV LEAT_LONG=1 TIER faults)
leat_outside_test(e2e_dead_letter_scenario@long jobs/dead_letter_scenario.py ENV LEAT_BAD=12
                  TIER faults)
leat_outside_test(e2e_dlq_outbox_routes@long api/dlq_outbox_routes.py Many ENV LEAT_PARKED=10000
                  TIER faults)
leat_outside_test(e2e_live_many_subscribers@long api/live_many_subscribers.py --subscribers 1000
                  --waves 20 TIER faults)
leat_outside_test(e2e_event_stream_memory ../bench/monitoring_cost.py streams TIER release)
leat_outside_test(e2e_event_index@kafka commands/event_index.py --cluster kafka TIER kafka
                  NEEDS kafka)
leat_outside_tests(e2e commands/large_entities.py VARIANT long WITH ENV LEAT_LONG=1 TIER faults)
leat_outside_test(e2e_owned_topics@kafka commands/owned_topics.py --cluster kafka TIER kafka
                  NEEDS kafka)
leat_outside_test(e2e_time_travel_model@soak jobs/time_travel_model.py --seed {seed} --seeds 2
                  --acts 60 TIER soak)
leat_outside_test(e2e_time_travel@soak jobs/time_travel.py -k random_actions ENV LEAT_SEED={seed}
                  TIER soak)
leat_outside_tests(e2e jobs/decimal_differential.py jobs/decode_ahead_thread.py
                   jobs/sql_differential.py connect/postgres_histories.py
                   VARIANT soak WITH ENV LEAT_SEED={seed} TIER soak)
leat_outside_tests(e2e connect/cdc.py connect/cdc_options.py connect/postgres_troubleshooting.py
                   connect/postgres_histories.py sinks/postgres_ownership.py
                   sinks/postgres_tables.py sinks/postgres_spellings.py
                   VARIANT newest_postgres WITH TIER platforms NEEDS postgres
                   LAUNCHER ${CMAKE_SOURCE_DIR}/tests/install/with-newest-postgres)

add_subdirectory(cluster)
add_subdirectory(console)
add_subdirectory(external)
add_subdirectory(upgrade)
