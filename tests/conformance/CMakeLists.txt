# leat against the specifications of OpenAPI, Avro, Protobuf and JSON Schema.
leat_outside_test(conformance_openapi ${CMAKE_SOURCE_DIR}/tests/clients/with_newest_clients.py
                  --from ../conformance/openapi.txt ${CMAKE_CURRENT_SOURCE_DIR}/openapi.py)
# Our side of the comparison with Apache Avro, which avro/run makes in `make check-long`.
add_executable(avro_compare avro/differential_test.c)
target_link_libraries(avro_compare PRIVATE leat_avro_generator)
# The JSON-Schema-Test-Suite.
add_executable(json_schema_validate json_schema_validate.c)
target_link_libraries(json_schema_validate PRIVATE leat_schema)
leat_outside_test(conformance_json_schema_suite ${CMAKE_CURRENT_SOURCE_DIR}/json_schema_suite.py
                  $<TARGET_FILE:json_schema_validate>)
# The Protobuf codec against Google's library; with LEAT_LONG=1, for 10,000 messages.
add_executable(protobuf_compare protobuf/protobuf_compare.c)
target_link_libraries(protobuf_compare PRIVATE leat_schema)
leat_outside_test(conformance_protobuf ${CMAKE_CURRENT_SOURCE_DIR}/protobuf/differential_test.py
                  $<TARGET_FILE:protobuf_compare>)
