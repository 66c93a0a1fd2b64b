# Real clients against the real server.
foreach(client kcat confluent kafka_python raw consumer_requests)
    leat_outside_test(interop_${client} ${CMAKE_CURRENT_SOURCE_DIR}/${client}.py)
endforeach()
# The same with the newest clients, which ask in other words than Debian's.
foreach(client confluent administration consumer_protocol kafka_python)
    leat_outside_test(interop_${client}_newest ${CMAKE_CURRENT_SOURCE_DIR}/with_newest_clients.py
                      ${CMAKE_CURRENT_SOURCE_DIR}/${client}.py)
endforeach()
leat_outside_test(interop_shop ${CMAKE_CURRENT_SOURCE_DIR}/with_newest_clients.py
                  --from serializers.txt ${CMAKE_CURRENT_SOURCE_DIR}/shop.py)
# What a real Kafka said to the same requests.
leat_outside_test(interop_same_answers ${CMAKE_CURRENT_SOURCE_DIR}/same_answers.py)
# leat's own client reads what only other brokers write.
leat_outside_test(interop_markers ${CMAKE_CURRENT_SOURCE_DIR}/markers.py)
# Applications that use the HTTP port.
leat_outside_test(interop_own_writes ${CMAKE_CURRENT_SOURCE_DIR}/own_writes.py)
leat_outside_test(interop_openapi ${CMAKE_CURRENT_SOURCE_DIR}/with_newest_clients.py
                  --from openapi.txt ${CMAKE_CURRENT_SOURCE_DIR}/openapi.py)
# Our side of the comparison with Apache Avro, which avro/run makes in `make check-long`.
add_executable(avro_compare avro/compare.c)
target_link_libraries(avro_compare PRIVATE leat_avro_dice)
# The JSON-Schema-Test-Suite.
add_executable(json_schema_judge json_schema_judge.c)
target_link_libraries(json_schema_judge PRIVATE leat_schema)
leat_outside_test(interop_json_schema_suite ${CMAKE_CURRENT_SOURCE_DIR}/json_schema_suite.py
                  $<TARGET_FILE:json_schema_judge>)
