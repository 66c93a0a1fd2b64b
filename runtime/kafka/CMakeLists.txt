leat_layer(kafka
    SOURCES
        access.c
        client.c
        client_file.c
        conf.c
        consume.c
        external/admin.c
        external/attendant.c
        external/backlog.c
        external/bell.c
        external/feed.c
        external/inspection.c
        external/line.c
        external/producer.c
        external/progress.c
        external/publisher.c
        external/rights.c
        external/sender.c
        external/sender_topics.c
        external/shelf.c
        external/source.c
        external/source_fetcher.c
        external/source_lag.c
        external/source_probes.c
        external/source_surveyor.c
        external/tail.c
        hindrance.c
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
