# SPDX-License-Identifier: Apache-2.0
# The project's rules, and a test that each of them fires.
leat_add_test(tidy COMMAND tests/tools/tidy TIER lint)
leat_outside_tests(tools tidy_test.py run_test_test.py WITH TIER optimised)
# Naming leat gets it built, and with it the generated headers.
set(after_leat ENV LEAT=$<TARGET_FILE:leat>)
leat_add_test(lint COMMAND tests/tools/lint ${after_leat} TIER lint NEEDS linters)
leat_add_test(lint_analyzer COMMAND tests/tools/lint analyze ${after_leat} TIER analyzer)

if(LEAT_SANITIZE STREQUAL "address,undefined")
    add_executable(deliberate_overflow deliberate_overflow.c)
    target_link_libraries(deliberate_overflow PRIVATE leat_flags)
    leat_add_test(ubsan_control COMMAND deliberate_overflow)
    set_tests_properties(ubsan_control PROPERTIES PASS_REGULAR_EXPRESSION
                         "Sanitizer.*deliberate_overflow.c:10.*failed: exit code 1")
endif()

add_subdirectory(tsan)
