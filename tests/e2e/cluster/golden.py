#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Opens the stored samples of a cluster's data, which tests/golden/data/nodes.py has written."""

import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import folders, nodes
from tests.support.server import main

CHECKS = {
    "nodes": nodes.check_and_go_on,
    "recovered": nodes.check_id_gap,
    "partial": nodes.check_partial_backup,
}


class Golden(unittest.TestCase):
    def test_each_sample_opens_with_all_its_data(self):
        with ThreadPoolExecutor() as pool:  # the checks mostly wait for elections
            results = {}
            for kind, check in CHECKS.items():
                paths = sorted(folders.HERE.glob(f"{kind}-*.tar.gz"))
                self.assertTrue(paths, kind)
                results |= {path.name: pool.submit(check, path) for path in paths}
            for name, result in results.items():
                with self.subTest(name):
                    result.result()


if __name__ == "__main__":
    main()
