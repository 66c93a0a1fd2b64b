# The rules of the house, and a test that each of them fires.
leat_add_test(tidy COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy)
leat_add_test(tidy_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy_test.py
              TIER slow)
leat_add_test(lint COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint TIER slow)
set_tests_properties(lint PROPERTIES COST 1000) # the longest test starts first
