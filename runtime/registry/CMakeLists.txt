leat_layer(registry
    SOURCES
        remote.c
        remote_catalog.c
        remote_fetch.c
    USES base record schema)
target_include_directories(leat_registry SYSTEM PRIVATE ${CURL_INCLUDE_DIRS})
