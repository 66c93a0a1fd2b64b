# SPDX-License-Identifier: Apache-2.0
# Tests of materialized views.

# differential(name argument...) compares views with their plain SQL.
function(differential name)
    leat_outside_test(${name} differential.py --out ${CMAKE_CURRENT_BINARY_DIR}/failures ${ARGN})
endfunction()

differential(views@fast --seed 1001 --views 12 --steps 12 TIER fast)
differential(views --shapes --tpch --views 50 TIER optimised release)
differential(views@empty --shapes --steps 100 --start empty TIER faults)
differential(views_rereads --rereads --shapes count_distinct* top_*rank* TIER optimised)
# With more steps, the jobs for TPC-H would exceed the size limit of a job file.
differential(views@empty_tpch --tpch --steps 40 --start empty TIER faults)
differential(views@filled --shapes --tpch --steps 40 --start filled TIER faults)
differential(views@soak --seed {seed} --views 500 TIER soak)

set(small_chunks --small-chunks)
set(doubtful --doubtful --start empty)
set(rebuild --rebuild)
set(keyless --keyless)
foreach(mode small_chunks doubtful rebuild keyless)
    differential(views_${mode} ${${mode}} --seed 201 --views 50 TIER optimised)
    differential(views_${mode}@long ${${mode}} --shapes --seed {seed} --views 200 TIER faults soak)
endforeach()
# Which changes with a NULL key are parked depends on the commits, which --chaos varies.
set(chaos --steps 6 --chaos --no-changes)
differential(views_chaos ${chaos} --seed 201 --views 6 TIER optimised)
differential(views_chaos@soak ${chaos} --shapes --seed {seed} --views 20 TIER soak)

leat_outside_test(views_mixed_values mixed_values.py TIER optimised)
leat_outside_test(views_query_paths query_paths.py --seed 1 --queries 150 TIER optimised)
leat_outside_test(views_query_paths@soak query_paths.py --seed {seed} --queries 5000 TIER soak)
leat_outside_test(views_stored_types stored_types.py TIER optimised)

leat_outside_tests(views controls.py key_conflict.py without_key.py server_faults.py refusals.py
                   union_fence.py conversion.py work_per_change.py WITH TIER optimised)
leat_outside_test(views_server_faults@long server_faults.py ENV LEAT_LONG=1 LEAT_SEED={seed}
                  TIER faults soak)
