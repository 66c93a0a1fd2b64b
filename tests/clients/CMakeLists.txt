# The slice of the client matrix that needs no Java, Go or node, and that tests/interop lacks.
leat_outside_test(clients_slice ${CMAKE_CURRENT_SOURCE_DIR}/run
                  kcat-debian confluent kafka-python aiokafka
                  idempotence transactions offsets fencing)
# The serializers of the newest Python client.
leat_outside_test(clients_serializers ${CMAKE_CURRENT_SOURCE_DIR}/serializers.py confluent)
