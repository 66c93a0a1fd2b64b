# SPDX-License-Identifier: Apache-2.0
#
# What `make install` and `make package` put in place. The package is the installation below /usr,
# and the files of cmake/debian.

set(doc share/doc/leat)
install(TARGETS leat DESTINATION bin)
install(FILES README.md CHANGELOG.md ARCHITECTURE.md DESTINATION ${doc})
install(FILES tests/CASES.md DESTINATION ${doc}/tests)
install(DIRECTORY docs examples DESTINATION ${doc} PATTERN data EXCLUDE PATTERN "demo*" EXCLUDE
        PATTERN .gitignore EXCLUDE PATTERN __pycache__ EXCLUDE)
install(DIRECTORY examples/monitoring DESTINATION share/leat)
install(CODE "set(leat \"$<TARGET_FILE:leat>\")
    set(made \"${CMAKE_BINARY_DIR}/to-install\")")
install(SCRIPT cmake/install-generated.cmake)

set(CPACK_GENERATOR DEB)
set(CPACK_STRIP_FILES ON)
set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_PACKAGE_CONTACT "The leat maintainers <leat@maintainers.invalid>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Kafka-compatible broker with stream jobs in Lua")
set(CPACK_PACKAGE_DESCRIPTION
"One program holds a broker that ordinary Kafka clients talk to, and an engine
that runs stream jobs and keeps their results as SQLite tables, exactly once.")
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_SOURCE_DIR}/cmake/debian/arrange.cmake)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
# These libraries are loaded by name, so dpkg-shlibdeps cannot find them. Debian 13 renamed three.
string(JOIN ", " CPACK_DEBIAN_PACKAGE_DEPENDS
    "librdkafka1 (>= 2.0)" libb2-1 libedit2 "libcurl4t64 | libcurl4"
    "libgnutls30t64 | libgnutls30 (>= 3.7)" "libmicrohttpd12t64 | libmicrohttpd12"
    tzdata "systemd-standalone-sysusers | systemd-sysusers")
if(LEAT_DISTRIBUTION STREQUAL trixie)
    string(APPEND CPACK_DEBIAN_PACKAGE_DEPENDS ", tzdata-legacy") # zones such as US/Eastern
endif()
set(CPACK_LEAT_UNIT_DIRECTORY usr/lib/systemd/system)
if(LEAT_DISTRIBUTION STREQUAL bookworm)
    set(CPACK_LEAT_UNIT_DIRECTORY lib/systemd/system)
endif()
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "libpq5 (>= 13)")
if(LEAT_PROTOBUF_PACKAGE)
    string(APPEND CPACK_DEBIAN_PACKAGE_RECOMMENDS ", ${LEAT_PROTOBUF_PACKAGE}")
endif()
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "curl, kcat, less, sqlite3")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
foreach(file conffiles postinst postrm prerm)
    list(APPEND CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${CMAKE_SOURCE_DIR}/cmake/debian/${file})
endforeach()
include(CPack)
