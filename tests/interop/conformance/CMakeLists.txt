# SPDX-License-Identifier: Apache-2.0
# leat against the specifications of OpenAPI, Avro, Protobuf and JSON Schema.
leat_outside_test(conformance_openapi openapi.py PIP openapi)
set(row_types openapi_row_types.py PIP openapi)
leat_outside_test(conformance_openapi_row_types ${row_types} TIER optimised sanitizers)
leat_outside_test(conformance_openapi_row_types@soak ${row_types} ENV LEAT_LONG=1
                  TIER soak)
leat_outside_test(conformance_openapi_typescript openapi_typescript.py TIER optimised
                  NEEDS typescript)

# The Avro codec against Apache Avro's Java library.
add_executable(avro_compare avro/differential_test.c)
target_link_libraries(avro_compare PRIVATE leat_avro_generator)
leat_add_test(conformance_avro COMMAND tests/interop/conformance/avro/run 10000
              $<TARGET_FILE:avro_compare> TIER clients NEEDS avro)

# The JSON-Schema-Test-Suite.
add_executable(json_schema_validate json_schema_validate.c)
target_link_libraries(json_schema_validate PRIVATE leat_schema)
leat_outside_test(conformance_json_schema_suite json_schema_suite.py
                  $<TARGET_FILE:json_schema_validate> TIER optimised sanitizers NEEDS json-schema-suite)

# The Protobuf codec against Google's library.
add_executable(protobuf_compare protobuf/protobuf_compare.c)
target_link_libraries(protobuf_compare PRIVATE leat_schema)
set(protobuf protobuf/differential_test.py $<TARGET_FILE:protobuf_compare>)
leat_outside_test(conformance_protobuf ${protobuf} TIER optimised sanitizers)
leat_outside_test(conformance_protobuf_json protobuf/json_mapping.py TIER optimised sanitizers)
leat_outside_test(conformance_protobuf_json@long protobuf/json_mapping.py ENV LEAT_LONG=1 TIER soak)
leat_outside_test(conformance_protobuf@soak ${protobuf} --messages 3000 --seed {seed} TIER soak)
