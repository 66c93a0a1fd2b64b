# SPDX-License-Identifier: Apache-2.0
#
# Defines the target leat_libraft: the release 0.22.1 of cowsql's libraft, linked statically. It is
# taken from LEAT_LIBRAFT, from the system, or on Debian 12 from the backports (cmake/fetch-libraft).
# Debian 12's own version, 0.15, can lose committed entries, and later code fails libraft_probe.c.
# Without the library, leat refuses `peers`.

set(LEAT_LIBRAFT "" CACHE PATH "The prefix of libraft's installation, or OFF to build without it")
set(raft_release 0.22.1)

# Sets raft_include, raft_archive and raft_notice if the prefix has that release. If it has another
# libraft, adds the reason to raft_refusals.
function(leat_find_libraft prefix)
    file(GLOB archives ${prefix}/lib*/libraft.a ${prefix}/lib/${CMAKE_LIBRARY_ARCHITECTURE}/libraft.a)
    if(raft_archive OR NOT archives OR NOT EXISTS ${prefix}/include/raft.h)
        return()
    endif()
    file(STRINGS ${prefix}/include/raft.h numbers
         REGEX "^#define RAFT_VERSION_(MAJOR|MINOR|RELEASE) [0-9]+$")
    list(TRANSFORM numbers REPLACE ".* " "")
    list(JOIN numbers . version)
    list(GET archives 0 archive)
    set(fault "it is version ${version}")
    if(version VERSION_EQUAL raft_release)
        try_run(raft_probe_status raft_probe_compiled ${CMAKE_BINARY_DIR}/libraft_probe
                ${CMAKE_CURRENT_LIST_DIR}/../runtime/cluster/libraft/libraft_probe.c
                LINK_LIBRARIES ${archive}
                CMAKE_FLAGS -DINCLUDE_DIRECTORIES=${prefix}/include RUN_OUTPUT_VARIABLE fault)
        if(NOT raft_probe_compiled)
            set(fault "libraft_probe.c does not compile with it")
        elseif(raft_probe_status EQUAL 0)
            set(fault "")
        elseif(NOT raft_probe_status EQUAL 1 OR NOT fault)
            set(fault "libraft_probe.c crashes with it")
        endif()
    endif()
    if(fault)
        string(REPLACE "\n" " " fault "${fault}")
        set(raft_refusals "${raft_refusals}${archive} was refused: ${fault}. " PARENT_SCOPE)
    else()
        set(raft_archive ${archive} PARENT_SCOPE)
        set(raft_include ${prefix}/include PARENT_SCOPE)
        set(raft_notice ${prefix}/share/doc/libraft-dev/copyright PARENT_SCOPE)
    endif()
endfunction()

if(LEAT_LIBRAFT)
    leat_find_libraft(${LEAT_LIBRAFT})
elseif(LEAT_LIBRAFT STREQUAL "")
    set(raft_unpacked ${CMAKE_SOURCE_DIR}/build/libraft) # all presets share it
    foreach(prefix /usr/local /usr ${raft_unpacked}/usr)
        leat_find_libraft(${prefix})
    endforeach()
    if(NOT raft_archive AND LEAT_DISTRIBUTION STREQUAL bookworm)
        execute_process(COMMAND ${CMAKE_SOURCE_DIR}/cmake/fetch-libraft ${raft_unpacked})
        leat_find_libraft(${raft_unpacked}/usr)
    endif()
endif()

add_library(leat_libraft INTERFACE)
if(raft_archive)
    target_include_directories(leat_libraft SYSTEM INTERFACE ${raft_include})
    target_link_libraries(leat_libraft INTERFACE ${raft_archive})
    if(EXISTS ${raft_notice})
        install(FILES ${raft_notice} DESTINATION share/doc/leat RENAME copyright.libraft)
    endif()
else()
    string(CONCAT advice "${raft_refusals}Install the release ${raft_release} (Debian 13's "
                         "libraft-dev), or set LEAT_LIBRAFT to its prefix.")
    if(LEAT_LIBRAFT)
        message(FATAL_ERROR "LEAT_LIBRAFT: ${LEAT_LIBRAFT} has no usable libraft.a. ${advice}")
    elseif(LEAT_TESTING)
        message(FATAL_ERROR "The tests need libraft. ${advice}")
    elseif(LEAT_LIBRAFT STREQUAL "")
        leat_missing_feature(libraft "this leat cannot run a cluster, as it lacks libraft. ${advice}")
    endif()
endif()
