leat_test(db
    SOURCES test_db.c
    USES db base)
leat_test(db_cache
    SOURCES test_page_cache_sizing.c
    USES db base)
leat_test(db_disk
    SOURCES test_db_disk_simulated.c
    USES db base)
leat_test(db_housekeeping
    SOURCES test_db_housekeeping.c
    USES db io base)
leat_test(db_wal
    SOURCES test_db_wal.c
    USES db base)
leat_test(db_query
    SOURCES test_one_shot_query.c
    USES db base)
leat_test(db_bounded_functions
    SOURCES test_bounded_functions.c
    USES db base)
