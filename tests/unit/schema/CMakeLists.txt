leat_layer(schema_pairs SOURCES pairs.c USES schema LIBS PkgConfig::CMOCKA)
