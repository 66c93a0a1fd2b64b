leat_test(peer_channel
    SOURCES test_peer_channel.c
    USES peer)
leat_test(raft_driver
    SOURCES test_raft_driver.c
    USES cluster)
leat_test(raft_formats
    SOURCES test_raft_formats.c
    USES cluster)
leat_test(raft_thread
    SOURCES test_raft_thread.c
    USES cluster)
leat_test(replica_frames
    SOURCES test_replica_frames.c
    USES cluster)
leat_test(lease_renewal
    SOURCES test_lease_renewal.c
    USES cluster)
leat_test(lead_step
    SOURCES test_lead_step.c
    USES cluster)
leat_test(membership
    SOURCES test_membership.c
    USES cluster)
leat_test(clock_comparison
    SOURCES test_clock_comparison.c
    USES cluster)
