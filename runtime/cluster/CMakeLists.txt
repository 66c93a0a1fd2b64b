# Without libraft, raft_driver_missing.c takes the place of the files that use it.
# libraft_probe.c is a program that cmake/libraft.cmake runs.
set(unused raft_driver_missing.c libraft/libraft_probe.c)
if(NOT raft_archive)
    file(GLOB unused RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} libraft/*.c)
endif()
leat_layer(cluster EXCEPT ${unused} USES broker peer libraft)
