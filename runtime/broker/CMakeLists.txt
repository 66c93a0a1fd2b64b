leat_layer(broker USES record wire log io db datadir auth
    LIBS PkgConfig::PCRE2)
