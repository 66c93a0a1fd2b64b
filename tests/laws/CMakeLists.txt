# SPDX-License-Identifier: Apache-2.0
set(laws main.py --out ${CMAKE_CURRENT_BINARY_DIR}/failures RANDOM_FAULTS)
leat_outside_test(laws_generator test_random_job_generator.py TIER optimised RANDOM_FAULTS)
leat_outside_test(laws@fast ${laws} --seed 151 --jobs 15 TIER fast)
leat_outside_test(laws ${laws} --seed 1 --jobs 150 TIER optimised release)
leat_outside_test(laws_edits@fast ${laws} --only edits --seed 151 --jobs 10 TIER fast)
leat_outside_test(laws_edits ${laws} --only edits --seed 1 --jobs 150 TIER optimised)
leat_outside_test(laws_edits@soak ${laws} --only edits --seed {seed} --jobs 500 TIER soak)
leat_outside_test(laws@soak ${laws} --seed {seed} --jobs 500 TIER soak)
