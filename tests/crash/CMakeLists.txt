# SPDX-License-Identifier: Apache-2.0
# The crash campaigns, and their negative controls.
set(slots 3) # they keep their servers under load

# crash_test(name script argument...) adds a test to `make campaigns`.
function(crash_test name)
    leat_outside_test(crash_${name} ${ARGN} TIER campaigns RANDOM_FAULTS)
endfunction()

set(campaign_part crashes)

# crash_test_long(name script argument...) adds a test to `make check-long PART=crashes`.
function(crash_test_long name)
    leat_outside_test(crash_${name} ${ARGN} TIER crashes RANDOM_FAULTS)
endfunction()

leat_campaign(crash_exactly_once exactly_once.py SHORT 10000 LONG 30000 --rounds 2)
crash_test(exactly_once@decode_ahead exactly_once.py 3000 --seed 8
           ENV LEAT_SCOUT=always LEAT_WORKERS=4)
crash_test_long(exactly_once@no_decode_ahead exactly_once.py 3000 --seed 9 ENV LEAT_SCOUT=never)
crash_test(exactly_once_control exactly_once.py 3000 --seed 7 --control)

# The short run takes the examples with the most operator state, and one with a clock.
crash_test(determinism determinism.py --brief charts greenhouse lostproperty parcels shop)
crash_test_long(determinism@long determinism.py)
crash_test_long(determinism@decode_ahead determinism.py --brief ENV LEAT_SCOUT=always)
crash_test(determinism_control determinism.py --control)
crash_test(time_travel_examples time_travel_examples.py bakery library rides shop)
crash_test_long(time_travel_examples@long time_travel_examples.py)
crash_test(torture_examples fault_inject_example_jobs.py)
crash_test_long(torture_examples@long fault_inject_example_jobs.py --seeds 200)

crash_test(backups backups_under_load.py 20000 2)
crash_test_long(backups@long backups_under_load.py 200000 4)
leat_campaign(crash_registry schema_registry_kills.py --kills SHORT 6 LONG 100)
crash_test(rebuild job_rebuild_kills.py 40000)
crash_test_long(rebuild@long job_rebuild_kills.py 1000000)
crash_test(rebuild_control job_rebuild_kills.py 20000 --control)

leat_campaign(crash_kill campaign.py kill SHORT 10 LONG 50)
crash_test(kill_control campaign.py kill 1 --control --seed 7)
leat_campaign(crash_power campaign.py power SHORT 3 LONG 30)
crash_test(power_control campaign.py power 3 --control --seed 7)
leat_campaign(crash_power_xfs campaign.py --fs xfs power SHORT 1 LONG 15)
crash_test_long(power_xfs_control campaign.py --fs xfs power 10 --control --seed 7)

# State that is larger than memory. The time of a restart depends on the disk, so it has no limit.
crash_test(state_keys state.py keys 300000 --limit 64)
crash_test_long(state_keys@long state.py --seconds 1800 keys 2000000 --limit 96)
crash_test(state_restart state.py restart 0.2 --within inf)

leat_campaign(crash_invoices_kill gapless_invoice_numbers.py kill SHORT 8 LONG 100)
leat_campaign(crash_invoices_power gapless_invoice_numbers.py power SHORT 2 LONG 30)
foreach(control dedupe durable-commit mark-after-ack)
    crash_test(invoices_control_${control} gapless_invoice_numbers.py control ${control} --seed 7)
endforeach()

foreach(fault kill power)
    leat_campaign(crash_commands_${fault} commands.py ${fault} SHORT 4 LONG 40)
    leat_campaign(crash_sinks_${fault} sink_faults.py ${fault} SHORT 3 LONG 40)
endforeach()
foreach(fault failover deploy external takeover)
    leat_campaign(crash_commands_${fault} commands.py ${fault} SHORT 3 LONG 10)
endforeach()
foreach(fault external takeover)
    leat_outside_test(crash_commands_${fault}@kafka commands.py ${fault} 6 --cluster kafka
                      TIER kafka RANDOM_FAULTS NEEDS kafka)
endforeach()
foreach(control result-lookup version-check durable-reply)
    crash_test(commands_control_${control} commands.py control ${control} --seed 7)
endforeach()
foreach(control remove_at_submit unordered)
    crash_test(sinks_control_${control} sink_faults.py kill 5 --control sink_${control} --seed 7)
endforeach()

crash_test(purge purge.py)
crash_test_long(purge@long purge.py ENV LEAT_LONG=1)
crash_test(purge_costs ../bench/purge.py --entities 40000)

leat_campaign(crash_pipeline_kill pipelined_commit.py kill SHORT 9 LONG 60)
leat_campaign(crash_pipeline_power pipelined_commit.py power SHORT 6 LONG 24)
leat_campaign(crash_pipeline_errors pipelined_commit.py errors SHORT 4 LONG 36)
leat_campaign(crash_pipeline_publish pipelined_commit.py publish SHORT 2 LONG 12)
foreach(control announce_early keep_failed_seal publish_sealed db_nosync)
    crash_test(pipeline_control_${control} pipelined_commit.py control ${control} --seed 7)
endforeach()

foreach(method replication polling capture migrations)
    leat_campaign(crash_postgres_${method} postgres.py ${method} SHORT 1000 1 LONG 15000 8)
endforeach()
crash_test_long(postgres_control_confirm postgres.py replication 30000 30 --control pg_confirm_early)
crash_test_long(postgres_control_polling postgres.py polling 20000 1 --control pg_poll_by_seq)
crash_test(postgres_control_capture postgres.py capture 1000 1 --control pg_forget_unsent --seed 7)
crash_test(postgres_control_migrations postgres.py migrations 400 1
           --control pg_snapshot_drops_changes --seed 7)
