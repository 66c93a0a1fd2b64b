leat_layer(registry
    SOURCES
        contents.c
        decide.c
        deleting.c
        image.c
        judging.c
        reading.c
        records.c
        registering.c
        registry.c
        remote.c
        remote_catalog.c
        remote_fetch.c
        rules.c
        ruling.c
    USES base record schema
    LIBS PkgConfig::MD)
target_include_directories(leat_registry SYSTEM PRIVATE ${CURL_INCLUDE_DIRS})
