# SPDX-License-Identifier: Apache-2.0
# Jobs on an external cluster. In CI, that is a second leat, reached with the system's librdkafka.
# `make check-long PART=kafka` uses Apache Kafka and the newest librdkafka.
set(slots 3)
add_executable(state_log_shell state_log_shell.c)
target_link_libraries(state_log_shell PRIVATE leat_connect)

set(on_kafka --cluster kafka --library newest TIER kafka SLOTS 4 NEEDS kafka python-clients)
set(scripts job_publishing.py backup_restore.py examples_match_embedded.py doc_commands.py
    server_lifecycle.py sharded_jobs.py client_config.py failover_forwarding.py failover.py
    shard_queries.py failover_refusals.py troubleshooting.py replication_status.py
    replicated_outputs.py confirmed_effects.py)
set(need_test_build job_consuming.py state_log.py)
leat_outside_tests(external ${scripts} failover_guide.py probes.py damaged_copies.py)
set(shell ENV STATE_LOG_SHELL=$<TARGET_FILE:state_log_shell>)
leat_outside_tests(external ${need_test_build} WITH ${shell} TIER optimised sanitizers)
leat_outside_test(external_job_consuming@pool job_consuming.py TIER campaigns
                  ENV LEAT_SCOUT=always LEAT_WORKERS=4)
leat_outside_tests(external ${scripts} ${need_test_build} VARIANT kafka WITH ${on_kafka} ${shell})
leat_outside_test(external_automatic_versions automatic_versions.py TIER optimised)
leat_outside_tests(external lease.py rollouts.py search_index.py shard_switch.py)
leat_outside_tests(external tls_sasl_acls.py replication_acls.py WITH --cluster kafka TIER kafka
                   NEEDS kafka)

# How soon the lag is 0 depends on the machine. --fan 4 keeps one job from dominating the outputs.
set(exactly_once exactly_once.py --within inf)
leat_campaign(external_exactly_once ${exactly_once}
              SHORT 20000 LONG 50000 --faults 60 --fan 4 --library newest PART kafka
              LONG_NEEDS python-clients)
leat_outside_test(external_exactly_once@kafka ${exactly_once} --fan 4 --nodes 3 --cluster kafka
                  TIER kafka SLOTS 4 RANDOM_FAULTS NEEDS kafka)
foreach(control progress_apart read_uncommitted new_txn_id keep_producer)
    leat_outside_test(external_control_${control} ${exactly_once} 100 --seed 7
                      --control ext_${control} TIER campaigns RANDOM_FAULTS)
endforeach()

leat_campaign(external_takeovers takeovers.py SHORT 10 LONG 30 PART kafka)
leat_outside_test(external_takeovers@kafka takeovers.py 25 ${on_kafka} RANDOM_FAULTS)
leat_outside_test(external_takeovers@long_pause takeovers.py 5 --only pause --pause 30
                  --cluster kafka TIER kafka NEEDS kafka)
foreach(control publish_unconfirmed pg_confirm_unreplicated)
    leat_outside_test(external_control_${control} takeovers.py 2 --seed 7 --control ${control}
                      TIER campaigns RANDOM_FAULTS)
endforeach()

set(replay state_log_examples.py --replay $<TARGET_FILE:sim_state_log_replay>)
leat_outside_test(external_state_log_examples ${replay} weather --stride 3 TIER campaigns)
leat_outside_test(external_state_log_examples@long ${replay} --stride 7 TIER kafka)

# A preloaded library cannot precede the sanitizers' runtime.
leat_outside_test(external_wrong_clock wrong_clock.py TIER optimised
                  ENV FAST_CLOCK_LIBRARY=$<TARGET_FILE:fast_clock>)
