leat_test(shipment
    SOURCES test_shipment.c
    USES replication)
leat_test(shipper
    SOURCES test_shipper.c
    USES replication)
leat_test(replica
    SOURCES test_replica.c
    USES state_log_memory)
leat_test(damaged_copies
    SOURCES test_damaged_copies.c
    USES state_log_memory
    TIER optimised)
leat_add_test(damaged_copies@all COMMAND test_damaged_copies all TIER faults)
leat_add_test(damaged_copies@small COMMAND test_damaged_copies small TIER optimised)
