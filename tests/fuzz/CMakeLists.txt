# libFuzzer targets (preset `fuzz`): one per decoder of bytes from outside.
leat_fuzzer(wire SOURCES wire_fuzz.c USES wire)
leat_fuzzer(batch SOURCES batch_fuzz.c USES record)
leat_fuzzer(json SOURCES json_fuzz.c USES record)
leat_fuzzer(expr SOURCES expr_fuzz.c USES expr)
leat_fuzzer(host SOURCES host_fuzz.c USES scripts operators projections trial engine)
leat_fuzzer(json_compat SOURCES json_compat_fuzz.c USES schema)
leat_fuzzer(avro_schema SOURCES avro_schema_fuzz.c USES avro_dice)
leat_fuzzer(avro_value SOURCES avro_value_fuzz.c USES avro_dice)
