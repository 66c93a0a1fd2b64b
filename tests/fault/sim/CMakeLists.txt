# The group coordinator under seeded schedules.
add_executable(sim_groups consumer_groups_sim.c consumer_groups_sim_clients.c consumer_groups_sim_server.c)
target_link_libraries(sim_groups PRIVATE leat_broker leat_flags)
leat_add_test(sim_groups@fast COMMAND sim_groups 401 20)
leat_add_test(sim_groups COMMAND sim_groups 1 400 TIER optimised)
leat_add_test(sim_groups_control COMMAND sim_groups control TIER optimised)

# Replication under seeded histories, and with the state logs of real jobs (tests/e2e/external).
add_executable(sim_replication replication_sim.c replication_sim_damage.c
               replication_sim_database.c)
add_executable(sim_state_log_replay state_log_replay.c)
foreach(program sim_replication sim_state_log_replay)
    target_link_libraries(${program} PRIVATE leat_state_log_memory leat_fake_log leat_flags)
endforeach()
leat_add_test(sim_replication@fast COMMAND sim_replication 1001 20)
leat_add_test(sim_replication_control COMMAND sim_replication control TIER optimised)
leat_add_test(sim_replication COMMAND sim_replication 1 1000 TIER optimised)
leat_add_test(sim_replication_cuts COMMAND sim_replication cuts 3 1 TIER optimised)

# A cluster under seeded faults, with libraft. It exits with 77 in a build without the library.
add_executable(sim_cluster cluster_sim.c cluster_sim_check.c cluster_sim_faults.c cluster_sim_log.c
               cluster_sim_membership.c cluster_sim_raft.c cluster_sim_replica.c)
target_link_libraries(sim_cluster PRIVATE leat_cluster leat_flags)
leat_add_test(sim_cluster@fast COMMAND sim_cluster 5001 20)
leat_add_test(sim_cluster_control COMMAND sim_cluster control TIER optimised)
leat_add_test(sim_cluster COMMAND sim_cluster 1 5000 TIER optimised)

leat_add_test(sim_groups@soak COMMAND sim_groups {seed} 5000 TIER soak)
leat_add_test(sim_replication@soak COMMAND sim_replication {seed} 3000 TIER soak)
leat_add_test(sim_replication_cuts@soak COMMAND sim_replication cuts {seed} 2 TIER soak)
leat_add_test(sim_cluster@soak COMMAND sim_cluster {seed} 10000 TIER soak)
