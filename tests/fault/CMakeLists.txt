# SPDX-License-Identifier: Apache-2.0
set(slots 3) # they compute all the time
set(options_fault_log TIER slow)
set(options_fault_history SLICE 211)
set(options_broker_history TIER optimised)
leat_suites(. USES broker_fixture fake_log)
leat_add_test(fault_history@long COMMAND test_fault fault_history 1 5 TIER faults)

add_subdirectory(sim)
