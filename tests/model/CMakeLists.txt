# Semantics against independent models.
set(slots 3) # they compute all the time
add_executable(test_model main.c)
leat_unity(test_model trial.c engine.c model.c timeline.c windows.c sessions.c look_back.c joins.c)
target_link_libraries(test_model PRIVATE leat_scripts leat_operators leat_projections leat_testkit
    leat_flags)
leat_add_test(model@fast COMMAND test_model all 4 1 300)
leat_add_test(model COMMAND test_model all 1 3 3000 TIER optimised)
leat_add_test(model_control COMMAND test_model control TIER optimised)
foreach(category windows sessions joins)
    leat_add_test(model@${category} COMMAND test_model ${category} {seed} 10 100000 TIER soak)
endforeach()
# These trials are shorter, because those with the smallest memory budgets take quadratic time: each
# record reloads all buffered records of its key.
leat_add_test(model@look-back COMMAND test_model look-back {seed} 20 20000 TIER soak)

add_subdirectory(laws)
add_subdirectory(lifecycle)
add_subdirectory(targets)
add_subdirectory(views)
