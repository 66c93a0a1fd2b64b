leat_layer(db
    SOURCES
        db.c
        db_cache.c
        db_copy.c
        db_disk.c
        db_guard.c
        db_guest.c
        db_guest_lock.c
        db_inspect.c
        db_lock.c
        db_stmt.c
        db_txn.c
        db_vfs.c
    USES base
    LIBS PkgConfig::SQLITE)
