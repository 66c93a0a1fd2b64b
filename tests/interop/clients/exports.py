#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""pandas, DuckDB, curl and `leat query` get one whole snapshot over TLS, or an error.

With LEAT_LONG the table has 5 million rows.
"""

import os
import subprocess
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.install import downloads
from tests.interop.clients import client_commands
from tests.support import ledger
from tests.support.runner import size
from tests.support.secured_server import SecuredServer, bearer
from tests.support.server import Server, binary, main

ROWS = size(20_000, 5_000_000)
PANDAS = """import os, sys, pandas
login = {"Authorization": "Bearer " + open(sys.argv[2]).read().strip()}
cents = pandas.read_csv(sys.argv[1], storage_options=login, usecols=["cents"]).cents
print(len(cents), cents.sum(), sep=",")"""
SUM = """ | awk -F, 'NR > 1 { s += $2 } END { printf "%d,%.0f\\n", NR - 1, s }'"""


class Bank(SecuredServer):
    """Each client's method returns a command that prints the count and the sum of the rows."""

    def __init__(self, **options):
        super().__init__(*ledger.TOPICS, **options)
        self.args.append(self.file("bank.lua", ledger.JOB))

    def fill(self, rows):
        self.secret = self.add_token("reader", "--query", "bank")
        self.token_file = self.secret_file("reader", self.secret)
        ledger.fill(self, rows, bearer(self.secret))

    def pandas(self):
        url = f"{self.url}/q/bank/ledger.csv"
        return [downloads.path("pandas") / "bin/python", "-c", PANDAS, url, self.token_file]

    def duckdb(self):
        sql = f"""set ca_cert_file = '{self.ca}'; set http_timeout = 900;
            create secret (type http, bearer_token '{self.secret}');
            select count(*), sum(cents) from '{self.url}/q/bank/ledger.csv'"""
        return [*client_commands.duckdb(), "-csv", "-noheader", "-c", sql]

    def curl(self, query="ledger"):
        login = f"--cacert {self.ca} --oauth2-bearer {self.secret}"
        return summed(f"curl -sSf {login} {self.url}/q/bank/{query}.csv")

    def curl_sorted(self):
        return self.curl("sorted")

    def remote(self):
        return self.query(f"--http {self.url} --token-file {self.token_file} --ca-file {self.ca}")

    def local(self):
        return self.query(f"--data {self.data}")

    def query(self, where):
        return summed(f"ulimit -d 65536; {binary()} query bank pages --all --csv {where}")

    def read(self, client):
        env = os.environ | {"SSL_CERT_FILE": str(self.ca)}
        return subprocess.run(client(), capture_output=True, text=True, env=env)


def summed(command):
    return ["bash", "-o", "pipefail", "-c", command + SUM]


def exact(rows):
    return f"{rows},{rows * (rows + 1) // 2}"


class Clients(unittest.TestCase):
    def test_each_gets_the_exact_sum_during_writes(self):
        s = self.enterContext(Bank())
        s.fill(ROWS)
        s.terminate()  # so that an export cannot reuse the memory of loading
        s.start()
        before = ledger.memory_mib(s, "VmRSS")
        for client in s.pandas, s.duckdb, s.curl, s.curl_sorted, s.remote, s.local:
            with self.subTest(client.__name__), ledger.transfers(s, ROWS):
                began, done = time.monotonic(), s.read(client)
                self.assertEqual(done.stdout.split()[-1:], [exact(ROWS)], done.stderr)
                print(f"{client.__name__}: {exact(ROWS)} in {time.monotonic() - began:.1f} s")
        grown = ledger.memory_mib(s, "VmHWM") - before
        print(f"the server's peak memory has grown by {grown} MiB")
        self.assertLessEqual(grown, 64)

    def test_each_fails_on_a_killed_export(self):
        s = self.enterContext(Bank(env={"LEAT_FAIL": "export_read=kill@3"}))
        s.fill(20_000)
        for client in s.pandas, s.duckdb, s.curl, s.remote:
            with self.subTest(client.__name__):
                done = s.read(client)
                self.assertEqual(s.process.wait(60), -9)
                s.start()
                self.assertNotEqual(done.returncode, 0, done.stdout)

    @unittest.skipIf(downloads.missing_tool("duckdb"), "DuckDB is installed with micromamba")
    def test_a_retry_of_duckdb_does_not_mix_two_downloads(self):
        s = self.enterContext(Bank(env={"LEAT_FAIL": "export_read=eio@3"}))
        s.fill(20_000)
        done = s.read(s.duckdb)
        self.assertTrue(done.returncode != 0 or exact(20_000) in done.stdout.split(), done.stdout)

    def test_control_without_a_length_a_cut_export_looks_complete(self):
        s = Server(*ledger.TOPICS, env={"LEAT_FAIL": "export_read=eio@3,export_without_length"})
        s.args.append(s.file("bank.lua", ledger.JOB))
        ledger.fill(self.enterContext(s), 20_000)
        curl = ["curl", "-sf", "--http1.0", f"http://{s.http}/q/bank/ledger.csv"]
        self.assertLess(subprocess.check_output(curl).count(b"\n"), 20_000)


if __name__ == "__main__":
    main()
