leat_layer(connect
    SOURCES
        embedded.c
        outbox_clean.c
        outbox_file.c
        outbox_rhythm.c
        outbox_source.c
        postgres/pgoutput.c
        postgres/values.c
        sources.c
    USES base record db log plan engine broker)
