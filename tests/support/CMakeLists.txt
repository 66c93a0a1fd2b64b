leat_layer(fake_log SOURCES fs_fake.c log_rig.c txn_fixture.c USES log io)
leat_layer(suite_main SOURCES suite_main.c LIBS PkgConfig::CMOCKA)
leat_layer(fake_store SOURCES fake_store.c USES engine LIBS PkgConfig::CMOCKA)
leat_layer(plan_build SOURCES plan_build.c USES operators engine)
# It takes the engine's place below the operators.
leat_layer(fake_run SOURCES fake_run.c fake_absent.c fake_rows.c USES operators
           LIBS PkgConfig::CMOCKA)
leat_layer(state_log_memory SOURCES state_log_memory.c USES replication)
leat_layer(tls_rig SOURCES tls_rig.c USES io)
target_link_libraries(leat_tls_rig PUBLIC ${GNUTLS_LINK_LIBRARIES})

leat_outside_test(raw_kafka raw_kafka_test.py TIER optimised)
leat_outside_test(marker_search erasure_test.py TIER optimised)
