# SPDX-License-Identifier: Apache-2.0
# The cmocka suites. Each directory is one program, which tests a layer.

foreach(suite txn_sim idle_predictor outbox ingest_lines log_replica log_transactions log_redaction
              operators_windows record_value write_back write_cost scripts_direct scripts_state
              schema_avro_values)
    set(options_${suite} SLICE LEAT_SLICE=1)
endforeach()
set(options_log_cleaner SLICE LEAT_SEEDS=1)
set(options_operators_sessions SLICE LEAT_TEST_RUNS=4)
set(options_operators_last SLICE LEAT_TEST_RUNS=4)
set(options_damaged_copies TIER optimised)

# The fixtures that several programs share.
leat_layer(broker_fixture SOURCES broker/broker_fixture.c USES broker LIBS PkgConfig::CMOCKA)
leat_layer(projections_fixture SOURCES projections/fixture.c USES operators projections testkit
           LIBS PkgConfig::CMOCKA)
leat_layer(avro_generator SOURCES schema/avro_generator.c USES schema)

set(language scripts operators projections testkit engine)
foreach(layer auth base cli client cluster expr ingest record testkit)
    leat_suites(${layer} USES ${layer})
endforeach()
leat_suites(broker EXCEPT broker_fixture.c USES broker_fixture api)
leat_suites(connect USES connect ${language})
leat_suites(db USES db io)
leat_suites(engine USES plan_build fake_store operators projections testkit engine)
leat_suites(http USES http client auth)
leat_suites(io USES io fake_log tls_rig)
leat_suites(jobs USES projections_fixture jobs)
leat_suites(log USES fake_log)
leat_suites(operators USES operators fake_run)
leat_suites(plan USES ${language})
leat_suites(projections EXCEPT fixture.c USES projections_fixture)
leat_suites(registry EXCEPT test_schema_remote_catalog.c USES registry)
leat_suites(registry ONLY test_schema_remote_catalog.c USES registry) # it replaces the client
leat_suites(replication EXCEPT test_shipper.c USES state_log_memory)
leat_suites(replication ONLY test_shipper.c USES replication) # it replaces state_log_resume
leat_suites(schema EXCEPT avro_generator.c USES avro_generator)
leat_suites(scripts USES ${language})
leat_suites(server USES api)
leat_suites(wire USES broker)
add_subdirectory(pipeline)

leat_add_test(log_redaction@long COMMAND test_log log_redaction ENV LEAT_SEEDS=100 TIER faults)
leat_add_test(log_cleaner@long COMMAND test_log log_cleaner ENV LEAT_SEEDS=300 TIER faults)
leat_add_test(damaged_copies@all COMMAND test_replication damaged_copies all TIER faults)
leat_add_test(damaged_copies@small COMMAND test_replication damaged_copies small TIER optimised)
