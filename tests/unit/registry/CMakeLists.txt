leat_test(remote_catalog SOURCES test_remote_catalog.c USES registry)
