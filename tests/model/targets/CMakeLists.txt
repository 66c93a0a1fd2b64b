# SPDX-License-Identifier: Apache-2.0
# Generated target tables of the PostgreSQL sink.

leat_campaign(targets main.py SHORT 25 --controls LONG 500)
# The short run has triggers that rewrite mirrored rows, and unlogged appends.
leat_campaign(targets_edition_3 main.py --edition 3
              SHORT --seeds 10017 10025 10029 10045 10093 10094 10002 10013 LONG 100)
leat_outside_test(targets@newest_postgres main.py 100 --seed {seed} TIER platforms RANDOM_FAULTS
                  LAUNCHER ${CMAKE_SOURCE_DIR}/tests/install/with-newest-postgres NEEDS postgres)
