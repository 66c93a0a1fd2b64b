# SPDX-License-Identifier: Apache-2.0
leat_add_test(install_downloads COMMAND python3 -B tests/install/downloads_test.py)
leat_add_test(install_debian_12 COMMAND tests/install/fresh 12 TIER install)
leat_add_test(install_debian_13 COMMAND tests/install/fresh 13 TIER install)
leat_add_test(install_newest_libraries COMMAND nice tests/install/newest-libraries TIER platforms)
set_tests_properties(install_debian_12 install_debian_13 PROPERTIES RESOURCE_LOCK nspawn)
# The package must not need the runtime libraries of a compiler that is newer than the system.
if(LEAT_PROTOBUF_PACKAGE)
    leat_add_test(install_system_libstdcxx COMMAND env LD_LIBRARY_PATH=${PROTOBUF_LIBDIR}
                  ldd -r $<TARGET_FILE:leat> ${CMAKE_BINARY_DIR}/runtime/schema/pb_parser_module.so)
    set_tests_properties(install_system_libstdcxx PROPERTIES
                         FAIL_REGULAR_EXPRESSION "GLIBCXX_[0-9.]+' not found;CXXABI_[0-9.]+' not found")
endif()
