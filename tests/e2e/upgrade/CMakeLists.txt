# SPDX-License-Identifier: Apache-2.0
# Tests of editions, formats, and upgrades of leat and SQLite.
leat_outside_tests(upgrade edition_rules.py constant_keys.py stored_editions.py sqlite_repair.py
                   output_rules.py)
leat_outside_test(upgrade_formats formats.py TIER fast)
leat_outside_test(upgrade_rolling rolling.py OneRelease)
leat_outside_test(upgrade_old_programs old_programs.py TIER platforms)
leat_outside_test(upgrade_rolling@previous rolling.py PreviousRelease TIER platforms
                  LAUNCHER ${CMAKE_SOURCE_DIR}/tests/install/with-previous-release)
leat_outside_test(upgrade_sink_rows sink_rows.py Golden Gaps)
leat_outside_test(upgrade_sink_rows@previous sink_rows.py PreviousRelease TIER platforms
                  ENV LEAT_RELEASE=e0253fd2
                  LAUNCHER ${CMAKE_SOURCE_DIR}/tests/install/with-previous-release)
leat_outside_test(upgrade_rotated_secrets rotated_secrets.py TIER platforms
                  ENV LEAT_RELEASE=e0253fd2
                  LAUNCHER ${CMAKE_SOURCE_DIR}/tests/install/with-previous-release)
leat_outside_test(upgrade_queued_deliveries queued_deliveries.py Golden)
leat_outside_test(upgrade_queued_deliveries@previous queued_deliveries.py PreviousRelease
                  ENV LEAT_RELEASE=e0253fd2
                  TIER platforms LAUNCHER ${CMAKE_SOURCE_DIR}/tests/install/with-previous-release)
