leat_layer(replication USES base io db datadir
    ALONE state_log_resume.c
    LIBS PkgConfig::ZSTD)
