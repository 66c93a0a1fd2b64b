foreach(suite restarts pipeline_keyed join_blocks harmless_edits pipeline_memory)
    set(options_${suite} SLICE LEAT_SLICE=1)
endforeach()
leat_suites(. USES scripts operators projections testkit engine plan_build)

# Whole jobs with their own tests, as users write them. hostile.lua has its own tests below.
file(GLOB_RECURSE jobs CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/jobs/*.lua)
list(FILTER jobs EXCLUDE REGEX "/hostile.lua$")
# These are modules, or versions to which a test upgrades.
list(FILTER jobs EXCLUDE REGEX
     "tests/jobs/(upgrade/|semantics/changed/|entities/(lib/|fixed|never_decides|other_evolve|projects))")
list(FILTER jobs EXCLUDE REGEX "tests/jobs/waiting/(lib/|longer|moved|resized|unsorted)")
list(FILTER jobs EXCLUDE REGEX "tests/jobs/indirect/(lib/|longer|removed|sorted)")
list(FILTER jobs EXCLUDE REGEX "tests/jobs/spent/(lib/|failing|fixed|longer|same)")
list(FILTER jobs EXCLUDE REGEX "tests/jobs/owed/(lib/|shorter)")
foreach(job IN LISTS jobs)
    file(RELATIVE_PATH path ${CMAKE_SOURCE_DIR} ${job})
    string(REGEX REPLACE "^tests/(.*).lua$" "\\1" name ${path})
    string(REPLACE / _ name ${name})
    if(name MATCHES "^jobs_(waiting|owed)_switch$")
        leat_add_test(${name}@fast COMMAND leat test ${path} -k sort)
        leat_add_test(${name} COMMAND leat test ${path} TIER optimised sanitizers)
    else()
        leat_add_test(${name} COMMAND leat test ${path})
    endif()
    # view_changes, view_pacing and `latest` observe where commits fall. view_images and
    # library_versions store an infinite float, which --chaos cannot compare. In debezium_order, the
    # order of partitions decides which of two records is parked. The random jobs vary their input
    # themselves.
    if(name MATCHES "functions_text|semantics_(temporal_lag|values|old_rows)") # these take minutes
        leat_add_test(${name}@chaos COMMAND leat test --chaos ${path} TIER soak)
    elseif(NOT name MATCHES
           "debezium_order|view_(changes|pacing|images)|library_versions|semantics_.*latest|_random_"
           AND NOT name MATCHES "^jobs_((waiting|indirect|spent|owed)_switch|deploy)$") # minutes
        leat_add_test(${name}@chaos COMMAND leat test --chaos ${path} TIER chaos)
    endif()
endforeach()
leat_add_test(chaos_changelogs
              COMMAND leat test --chaos tests/jobs/random/changelog.lua -k short TIER optimised)
leat_add_test(jobs_deploy@chaos COMMAND leat test --chaos tests/jobs/deploy.lua -k change
              TIER chaos)
leat_add_test(jobs_deploy_shards COMMAND leat test --shards 2 tests/jobs/deploy.lua -k "in place")
# A sort whose records are in rows, as after a spill.
leat_add_test(pipeline_sort_rows COMMAND leat test tests/jobs/semantics/sort_gains_source.lua
              ENV LEAT_FAIL=plain_sort_blocks)
# The changes of materialized views, sorted on disk.
leat_add_test(pipeline_view_spills
              COMMAND leat test tests/jobs/view_changes.lua tests/jobs/view_reads.lua
              ENV LEAT_FAIL=view_small_runs)
# Entities, also with their events read back as on an external cluster.
set(entities tests/jobs/entities/bank.lua tests/jobs/entities/time.lua
    tests/jobs/entities/deadline.lua tests/jobs/entities/saga.lua examples/nursery/nursery.lua)
leat_add_test(entities COMMAND leat test --strict ${entities})
leat_add_test(entities@chaos COMMAND leat test --chaos ${entities} TIER optimised)
leat_add_test(entities_read_back
              COMMAND env LEAT_FAIL=plain_event_offsets $<TARGET_FILE:leat> test ${entities}
              TIER optimised)
# The negative control: without occurrences, `leat test` reports a shared id in each file.
foreach(job timers joins)
    leat_add_test(shared_ids_of_${job} ENV LEAT_FAIL=sink_no_occurrence COMMAND sh -c
        "'$<TARGET_FILE:leat>' test tests/jobs/sinks/http_ids_of_${job}.lua 2>&1 | grep 'the same id'")
endforeach()
# The negative control: a backfill that drops its firings loses the windows that it has closed.
leat_add_test(carry_drops_firings ENV LEAT_FAIL=carry_drops_firings COMMAND sh -c
    "'$<TARGET_FILE:leat>' test tests/jobs/deploy.lua -k windows 2>&1 | grep 'expected 62, got 61'")
# The queries of NEXMark, which tests/bench measures.
file(GLOB nexmark CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/bench/nexmark/jobs/*.lua)
leat_add_test(nexmark COMMAND leat check ${nexmark})
leat_add_test(pipeline_hostile
              COMMAND leat test tests/jobs/hostile.lua -k "other: ")
leat_add_test(pipeline_hostile_time
              COMMAND leat test tests/jobs/hostile.lua -k "time: ")
# The examples in all their variations.
file(GLOB examples CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/examples/*/job.lua)
list(APPEND examples examples/bookshop/orders.lua examples/helpdesk/helpdesk.lua
     examples/nursery/nursery.lua examples/blog/blog_test.lua)
leat_add_test(examples COMMAND leat test ${examples})
leat_add_test(examples@chaos COMMAND leat test --chaos ${examples} TIER optimised sanitizers)

# No test of this directory can reach the time limit of a call, except those that are about it.
get_property(tests DIRECTORY PROPERTY TESTS)
set_property(TEST ${tests} APPEND PROPERTY ENVIRONMENT LEAT_CALL_MS=600000)
set_tests_properties(pipeline_hostile_time PROPERTIES ENVIRONMENT LEAT_CALL_MS=200)
leat_add_test(view_time_limit COMMAND leat test tests/model/views/time_limit.lua ENV LEAT_CALL_MS=200)
