# SPDX-License-Identifier: Apache-2.0
leat_test(fault_log SOURCES test_log_faults.c USES fake_log TIER slow)
leat_test(fault_history SOURCES test_partition_faults.c USES fake_log SLICE 211)
leat_add_test(fault_history@long COMMAND test_fault_history 1 5 TIER faults)
leat_test(broker_history SOURCES test_broker_faults.c ../unit/broker/broker_fixture.c
          USES broker fake_log TIER optimised)

add_subdirectory(sim)
