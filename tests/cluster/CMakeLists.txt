# Jobs on an external cluster. Here the cluster is a second leat; tests/cluster/long runs the same
# scripts against Apache Kafka and with the newest librdkafka.

# leat_cluster_test(name script argument...)
function(leat_cluster_test name script)
    leat_outside_test(cluster_${name} ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
endfunction()
leat_cluster_test(publishing publishing.py)
leat_cluster_test(reading reading.py)
leat_cluster_test(examples examples.py)
leat_cluster_test(page page.py)
leat_cluster_test(serving serving.py)
leat_cluster_test(access access.py)
leat_cluster_test(troubles troubles.py Quick)
