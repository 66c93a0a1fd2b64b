leat_test(registry_decide SOURCES test_decide.c USES base record schema registry)
leat_test(remote_catalog SOURCES test_remote_catalog.c USES registry)
