# SPDX-License-Identifier: Apache-2.0
# The client matrices. CI runs the rows that need no Java, Go or Node.js.
leat_outside_test(clients_matrix run kcat-debian confluent kafka-python aiokafka
                  idempotence transactions offsets fencing NEEDS python-clients aiokafka)
set(libraries python-clients aiokafka java-clients-3 java-clients-4 go-clients kafkajs)
leat_outside_test(clients_matrix@all run TIER clients NEEDS ${libraries})
leat_outside_test(clients_secured secure_client_matrix.py c-debian kafka-python-debian scram-512
                  plain certificate wrong-password no-permission)
leat_outside_test(clients_secured@all secure_client_matrix.py TIER clients
                  NEEDS ${libraries} node-rdkafka)
leat_outside_test(clients_serializers schema_registry_serializers.py confluent NEEDS serializers)
leat_outside_test(clients_serializers@all schema_registry_serializers.py TIER clients
                  NEEDS serializers serializers-2.11 serializers-protobuf node-serializers
                  go-clients go-confluent)
leat_outside_test(clients_shop shop_example.py PIP serializers)
leat_outside_test(clients_shop@node shop_example.py --node PIP serializers TIER clients
                  NEEDS node-serializers)
leat_outside_test(clients_admin_tools kafka_admin_tools_security.py TIER clients NEEDS kafka)
leat_outside_test(clients_redacted_events redacted_events.py Librdkafka TIER optimised)
leat_outside_test(clients_redacted_events@java redacted_events.py Java TIER clients
                  NEEDS java-clients-3)
leat_outside_test(clients_applications applications.py TIER optimised
                  NEEDS pandas duckdb typescript)
leat_outside_test(clients_sqlite_tools sqlite_tools.py TIER optimised PIP sqlite-tools)
leat_outside_test(clients_exports exports.py TIER optimised NEEDS pandas duckdb)
leat_outside_test(clients_exports@long exports.py -k exact_sum ENV LEAT_LONG=1 TIER faults
                  NEEDS pandas duckdb)

# Debian's clients, and the newest ones, which send other versions of the requests.
leat_outside_tests(clients kcat.py raw.py kip848_raw_requests.py txn_markers.py read_your_writes.py)
leat_outside_tests(clients confluent.py kafka_python.py WITH DEBIAN)
leat_outside_tests(clients_newest confluent.py librdkafka_admin_api.py kip848_librdkafka.py
                   kafka_python.py WITH PIP python-clients)
leat_outside_test(clients_read_your_writes@long read_your_writes.py --rounds 10000 TIER soak)

# Apache Kafka's responses to the same requests, recorded or live.
leat_outside_test(clients_kafka_equivalence kafka_equivalence.py)
leat_outside_test(clients_kafka_permissions kafka_permissions.py TIER fast release)
leat_outside_test(clients_kafka_permissions@kafka kafka_permissions.py --live TIER kafka NEEDS kafka)

# secure_client_matrix.py builds the C driver itself. This target keeps it compiled and linted.
add_library(clients_c_driver OBJECT c/driver.c)
target_link_libraries(clients_c_driver PRIVATE leat_flags)
