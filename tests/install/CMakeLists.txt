# SPDX-License-Identifier: Apache-2.0
leat_add_test(install_downloads COMMAND python3 -B tests/install/downloads_test.py)
leat_add_test(install_debian_12 COMMAND tests/install/fresh 12 TIER install)
leat_add_test(install_debian_13 COMMAND tests/install/fresh 13 TIER install)
leat_add_test(install_arm64 COMMAND tests/install/arm64 ${CMAKE_SOURCE_DIR}/build/leat TIER install)
leat_add_test(install_newest_libraries COMMAND nice tests/install/newest-libraries TIER platforms)
set_tests_properties(install_debian_12 install_debian_13 install_arm64
                     PROPERTIES RESOURCE_LOCK nspawn)
# The package must run with Debian 12's libstdc++, which ends at GLIBCXX_3.4.30 and CXXABI_1.3.13.
if(LEAT_PROTOBUF_PACKAGE)
    leat_add_test(install_system_libstdcxx COMMAND objdump --private-headers $<TARGET_FILE:leat>
                  ${CMAKE_BINARY_DIR}/runtime/schema/pb_parser_module.so)
    set_tests_properties(install_system_libstdcxx PROPERTIES FAIL_REGULAR_EXPRESSION
                         "GLIBCXX_3\\.4\\.(3[1-9]|[4-9][0-9]);CXXABI_1\\.3\\.(1[4-9]|[2-9][0-9])")
endif()
