# libFuzzer targets (preset `fuzz`): one per decoder of bytes from outside.
leat_fuzzer(wire SOURCES wire_fuzz.c USES wire)
leat_fuzzer(batch SOURCES batch_fuzz.c USES record)
leat_fuzzer(json SOURCES json_fuzz.c USES record)
leat_fuzzer(expr SOURCES expr_fuzz.c USES expr)
leat_fuzzer(host SOURCES host_fuzz.c USES scripts operators projections trial engine)
leat_fuzzer(json_compat SOURCES json_compat_fuzz.c USES schema)
