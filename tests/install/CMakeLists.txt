# SPDX-License-Identifier: Apache-2.0
leat_add_test(install_downloads COMMAND /usr/bin/python3 -B tests/install/downloads_test.py)
leat_add_test(install_debian_12 COMMAND tests/install/fresh 12 TIER install)
leat_add_test(install_debian_13 COMMAND tests/install/fresh 13 TIER install)
leat_add_test(install_newest_libraries COMMAND nice tests/install/newest-libraries TIER platforms)
set_tests_properties(install_debian_12 install_debian_13 PROPERTIES RESOURCE_LOCK nspawn)
