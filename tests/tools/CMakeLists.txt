# SPDX-License-Identifier: Apache-2.0
# The project's rules, and a test that each of them fires.
leat_add_test(tidy COMMAND tests/tools/tidy)
leat_outside_tests(tools tidy_test.py run_test_test.py WITH TIER optimised)
leat_add_test(lint COMMAND tests/tools/lint TIER slow)
leat_add_test(lint_analyzer COMMAND tests/tools/lint analyze TIER sanitizers)
