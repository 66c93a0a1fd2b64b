# SPDX-License-Identifier: Apache-2.0
# Slices of the tests of materialized views. `long` runs them at full length.
set(differential tests/views/differential.py --out ${CMAKE_CURRENT_BINARY_DIR}/failures)
leat_outside_test(views_slice ${differential} --seed 1001 --views 12 --steps 12 TIER fast)
leat_outside_test(views_differential ${differential} --shapes --tpch --views 50 TIER crash)
leat_outside_test(views_controls tests/views/controls.py TIER crash)
leat_outside_test(views_server_faults tests/views/server_faults.py TIER crash)
leat_outside_test(views_small_chunks ${differential} --seed 201 --views 50 --small-chunks
                  TIER crash)
leat_outside_test(views_refusals tests/views/refusals.py TIER crash)
