leat_layer(schema_pairs SOURCES pairs.c USES schema LIBS PkgConfig::CMOCKA)
leat_test(schema_json_compat SOURCES test_json_compat.c USES schema_pairs)
