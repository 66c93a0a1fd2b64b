# SPDX-License-Identifier: Apache-2.0
"""Runs the cases of a unittest script, and reports them to tests/tools/run-test."""

import os
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

# The kind of build that LEAT names: release, sanitized or optimised. ctest sets it.
BUILD = os.environ.get("LEAT_BUILD_KIND")
OTHER_BUILD = "runs on another build"

# For cases that depend on failpoints, or on the small constants or variables of a test build.
needs_test_build = unittest.skipIf(BUILD == "release", OTHER_BUILD)
# For cases that measure memory, or whose input is too large for the sanitizers.
needs_optimised_build = unittest.skipIf(BUILD == "sanitized", OTHER_BUILD)


def patience(seconds):
    """A timeout of a minute or more only ends a hang, so it is longer under the sanitizers."""
    return seconds * 5 if BUILD == "sanitized" and (seconds or 0) >= 60 else seconds


def require_failpoints(env):
    """Skips the running case if `env` arms a failpoint or a switch, which a release lacks."""
    if BUILD == "release" and env.get("LEAT_FAIL"):
        raise unittest.SkipTest(OTHER_BUILD)


def size(short, long):
    """Returns the size of a test: `long` with LEAT_LONG=1. No test exists in only one size."""
    return long if os.environ.get("LEAT_LONG") else short


def log(*words):
    if path := os.environ.get("LEAT_TEST_LOG"):
        with open(path, "a") as file:
            print(*words, file=file)


def name_of(test):
    """Returns CLASS.METHOD, or CLASS if its setUpClass has skipped it."""
    test = getattr(test, "test_case", test)  # of a subtest
    if isinstance(test, unittest.TestCase):
        return f"{type(test).__name__}.{test._testMethodName}"
    return str(test).rstrip(")").rpartition(".")[2]


class Result(unittest.TextTestResult):
    def addSkip(self, test, reason):
        super().addSkip(test, reason)
        if reason != OTHER_BUILD:
            log("skipped", name_of(test))


class SequentialResult(Result):
    """Marks where each case begins and ends, so that failpoints can be attributed to it."""

    def startTest(self, test):
        log("case", name_of(test))
        super().startTest(test)

    def stopTest(self, test):
        super().stopTest(test)
        log("case")


def flatten(suite):
    for test in suite:
        if isinstance(test, unittest.TestSuite):
            yield from flatten(test)
        else:
            yield test


class Runner(unittest.TextTestRunner):
    resultclass = SequentialResult

    def run(self, test):
        if test.countTestCases() == 0:
            sys.exit("the arguments select no test")
        return super().run(self.schedule(test))

    def schedule(self, test):
        return test


class OverlappingRunner(Runner):
    """Runs cases that mostly wait on several threads. It calls no setUpClass."""

    resultclass = Result

    def schedule(self, test):
        def run_all(result):
            with ThreadPoolExecutor(6) as pool:
                list(pool.map(lambda case: case(result), flatten(test)))

        return run_all


def main(runner=Runner):
    """Runs the cases that the command line selects, and prints one line for each."""
    unittest.main(module="__main__", testRunner=runner(
        stream=sys.stdout, descriptions=False, verbosity=2, warnings="ignore"))
