leat_layer(kafka
    SOURCES
        access.c
        client.c
        client_file.c
        conf.c
        conf_trouble.c
        consume.c
        external/admin.c
        external/attendant.c
        external/bell.c
        external/line.c
        ledger.c
        produce.c
        property.c
        rdk.c
        reach.c
        settings.c
        topics.c
    USES base record)
target_include_directories(leat_kafka PRIVATE ${RDKAFKA_INCLUDE_DIRS})
target_link_libraries(leat_kafka PUBLIC ${CMAKE_DL_LIBS})
