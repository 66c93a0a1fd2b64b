leat_layer(schema
    SOURCES
        avro/avro.c
        avro/avro_default.c
        avro/avro_logical.c
        avro/avro_of_type.c
        avro/avro_outline.c
        avro/avro_parse.c
        avro/avro_print.c
        avro/avro_program.c
        avro/avro_scan.c
        avro/avro_write.c
        decoder.c
        findings.c
        framing.c
        members.c
        schema.c
    USES base record)
