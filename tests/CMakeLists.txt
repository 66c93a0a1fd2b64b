include(tests)

# The tests that take minutes, with their variants. ctest starts them before the others.
set(longest_tests lint lint_analyzer e2e_monitoring e2e_docs e2e_cdc_transactions e2e_postgres_faults
    external_troubleshooting external_exactly_once cluster_jobs cluster_campaign cluster_clients
    clients_matrix debezium_compare checker cluster_campaign_control crash_determinism
    crash_state_keys external_state_log_examples)
# These keep Apache Kafka under load until their last fault, or run six cases at once on it. Each
# takes four of ctest's slots.
set(heaviest_tests checker@kafka external_exactly_once@kafka external_takeovers@kafka
    external_failover@kafka external_failover_refusals@kafka)

add_subdirectory(support)
add_subdirectory(unit)
add_subdirectory(fault)
add_subdirectory(fuzz)
add_subdirectory(model)
add_subdirectory(e2e)
add_subdirectory(crash)
add_subdirectory(interop)
add_subdirectory(tools)
add_subdirectory(install)

require_registered_controls()
