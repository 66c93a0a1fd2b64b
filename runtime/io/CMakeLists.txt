leat_layer(io
    SOURCES
        conn.c
        fs_gate.c
        fs_pool.c
        fs_posix.c
        listener.c
        loop.c
        net.c
        timer.c
        worker.c
    USES base
    LIBS PkgConfig::UV)
