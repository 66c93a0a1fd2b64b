leat_layer(registry USES base record schema client
    ALONE remote_catalog.c
    LIBS PkgConfig::MD)
