leat_layer(http
    SOURCES
        access.c
        answer.c
        call.c
        cursor.c
        dispatch.c
        figures.c
        job.c
        mhd.c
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
    LIBS ${CMAKE_DL_LIBS})
target_include_directories(leat_http SYSTEM PUBLIC ${MHD_INCLUDE_DIRS})
