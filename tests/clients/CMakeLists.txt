# The slice of the client matrix that needs no Java, Go or node.
leat_outside_test(clients_slice ${CMAKE_CURRENT_SOURCE_DIR}/run
                  kcat-debian confluent kafka-python aiokafka
                  idempotence transactions offsets fencing)
# The serializers of the newest Python client.
leat_outside_test(clients_serializers ${CMAKE_CURRENT_SOURCE_DIR}/schema_registry_serializers.py confluent)
# Real clients against the real server.
foreach(client kcat confluent kafka_python raw kip848_raw_requests)
    leat_outside_test(clients_${client} ${CMAKE_CURRENT_SOURCE_DIR}/${client}.py)
endforeach()
# The same with the newest clients, which ask in other words than Debian's.
foreach(client confluent librdkafka_admin_api kip848_librdkafka kafka_python)
    leat_outside_test(clients_${client}_newest ${CMAKE_CURRENT_SOURCE_DIR}/with_newest_clients.py
                      ${CMAKE_CURRENT_SOURCE_DIR}/${client}.py)
endforeach()
leat_outside_test(clients_shop ${CMAKE_CURRENT_SOURCE_DIR}/with_newest_clients.py
                  --from serializers.txt ${CMAKE_CURRENT_SOURCE_DIR}/shop_example.py)
# What a real Kafka said to the same requests.
leat_outside_test(clients_kafka_equivalence ${CMAKE_CURRENT_SOURCE_DIR}/kafka_equivalence.py)
leat_outside_test(clients_kafka_permissions ${CMAKE_CURRENT_SOURCE_DIR}/kafka_permissions.py TIER fast)
# leat's own client reads what only other brokers write.
leat_outside_test(clients_markers ${CMAKE_CURRENT_SOURCE_DIR}/txn_markers.py)
# Applications that use the HTTP port.
leat_outside_test(clients_read_your_writes ${CMAKE_CURRENT_SOURCE_DIR}/read_your_writes.py)
# The slice of the secured matrix that needs only Debian's clients.
leat_outside_test(clients_secured_slice ${CMAKE_CURRENT_SOURCE_DIR}/secure_client_matrix.py
                  c-debian kafka-python-debian scram-512 plain certificate wrong-password
                  no-permission)
# That script builds the C driver itself. This target only keeps it compiled and linted.
add_library(clients_c_driver OBJECT c/driver.c)
target_link_libraries(clients_c_driver PRIVATE leat_flags)
