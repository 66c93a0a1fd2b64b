# Jobs on an external cluster. Here the cluster is a second leat; tests/cluster/long runs the same
# scripts against Apache Kafka and with the newest librdkafka.

# leat_cluster_test(name script argument...)
function(leat_cluster_test name script)
    leat_outside_test(cluster_${name} ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
endfunction()
leat_cluster_test(publishing publishing.py)
leat_cluster_test(reading reading.py)
leat_cluster_test(restores restores.py)
leat_cluster_test(examples examples.py)
leat_cluster_test(page page.py)
leat_cluster_test(serving serving.py)
leat_cluster_test(access access.py)
leat_cluster_test(troubles troubles.py Quick)

# The campaign runs on the optimised build. How soon the lag is 0 depends on the machine, so only
# tests/cluster/long holds it to a time.
leat_cluster_test(exactly_once exactly_once.py --seed 7 --within inf)
set_tests_properties(cluster_exactly_once PROPERTIES LABELS crash)
foreach(switch progress_apart read_uncommitted new_txn_id keep_producer)
    leat_cluster_test(control_${switch} exactly_once.py 100 --seed 7 --control ext_${switch})
    set_tests_properties(cluster_control_${switch} PROPERTIES LABELS crash)
endforeach()
