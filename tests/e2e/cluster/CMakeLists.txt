# SPDX-License-Identifier: Apache-2.0
# Tests of several nodes.
set(slots 3)
leat_outside_tests(cluster membership.py elections.py metadata.py jobs.py records.py coordinators.py
                   golden.py degraded.py console.py permissions.py suspended_readers.py)
leat_outside_tests(cluster probes.py deployment.py lost_records.py peer_secrets.py sessions.py)
leat_outside_tests(cluster disk_space.py damaged_copies.py unfit_leader.py removed_tokens.py)
leat_outside_tests(cluster outdated_majority.py raised_epochs.py end_users.py)
leat_outside_tests(cluster flipped_metadata.py)
leat_outside_tests(cluster flipped_metadata.py VARIANT long WITH ENV LEAT_LONG=1 TIER faults)
leat_outside_tests(cluster postgres_sessions.py following_builds.py)
leat_outside_tests(cluster elections.py jobs.py VARIANT long WITH ENV LEAT_LONG=1 TIER soak)
leat_outside_tests(cluster lease.py commit_pacing.py command_transports.py)
leat_outside_test(cluster_complete_results complete_results.py TIER optimised)
leat_outside_test(cluster_automatic_versions automatic_versions.py TIER optimised)
leat_outside_tests(cluster read_repair.py revisions.py shard_switch.py)
leat_outside_test(cluster_purge purge.py TIER campaigns RANDOM_FAULTS)
leat_outside_test(cluster_purge@long purge.py ENV LEAT_LONG=1 TIER faults RANDOM_FAULTS)
leat_outside_test(cluster_clients clients.py --failovers 4 TIER clients
                  NEEDS python-clients aiokafka java-clients-4 go-clients)

leat_campaign(cluster_sinks sinks.py SHORT 3 LONG 12)
leat_campaign(cluster_campaign campaign.py --clusters 1 --only
              SHORT kill=1,pause=1,cut=1,power=1,blackout=1
              LONG kill=8,pause=4,cut=12,power=4,blackout=2,stop=2,outage=2,full=2,empty=2,stale=2
              NEEDS python-clients)
leat_outside_test(cluster_campaign_control campaign.py --clusters 1 --only outage=3,stop=1
                  --workloads keys --control skip_reset TIER faults NEEDS python-clients)

# A preloaded library cannot precede the sanitizers' runtime.
add_library(fast_clock MODULE fast_clock.c)
leat_outside_test(cluster_time_ahead time_ahead.py TIER optimised
                  ENV FAST_CLOCK_LIBRARY=$<TARGET_FILE:fast_clock>)
leat_outside_test(cluster_held_expiry held_expiry.py TIER optimised
                  ENV FAST_CLOCK_LIBRARY=$<TARGET_FILE:fast_clock>)
leat_outside_test(cluster_retention_holds retention_holds.py TIER optimised
                  ENV FAST_CLOCK_LIBRARY=$<TARGET_FILE:fast_clock>)
leat_outside_test(cluster_wrong_clock wrong_clock.py TIER optimised
                  ENV FAST_CLOCK_LIBRARY=$<TARGET_FILE:fast_clock>)

# Golden data gets older every day. These open it ten years from now, and fail if any has expired.
set(ten_years_on LD_PRELOAD=$<TARGET_FILE:fast_clock> FAST_CLOCK=/ FAST_CLOCK_DAYS=3650)
leat_outside_test(cluster_golden@aged golden.py TIER platforms ENV ${ten_years_on})
leat_outside_test(e2e_old_release_datadirs@aged ../operate/old_release_datadirs.py
                  AREA operate TIER platforms ENV ${ten_years_on})
