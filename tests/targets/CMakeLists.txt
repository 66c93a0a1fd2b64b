# SPDX-License-Identifier: Apache-2.0
# Generated target tables of the PostgreSQL sink.

leat_campaign(targets main.py SHORT 25 --controls LONG 500)
leat_outside_test(targets@newest_postgres main.py 100 --seed {seed} TIER platforms RANDOM_FAULTS
                  LAUNCHER ${CMAKE_SOURCE_DIR}/tests/install/with-newest-postgres)
