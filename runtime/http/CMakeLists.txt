leat_layer(http
    SOURCES
        access.c
        answer.c
        call.c
        cursor.c
        dispatch.c
        figures.c
        job.c
        openapi.c
        query_route.c
        registry_route.c
        reply.c
        route.c
        rows.c
        server.c
        sessions.c
        stream.c
        waits.c
    USES base record registry engine
    LIBS PkgConfig::MHD)
