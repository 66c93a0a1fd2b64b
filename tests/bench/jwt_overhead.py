#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the server's CPU for a keyed query with a JWT, beside the same with a token of leat.

    tests/bench/jwt_overhead.py [--users N] [--pairs N] [--requests N]

Each request reads the row of a random user. The JWT has the user in `sub`, and the other request
has it in a parameter. The JWTs are signed by RS256 and have a provider's usual claims. All have
been verified before, except in the last row. The exit code is 1 if the target is missed.
"""

import argparse
import json
import os
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

from servers import LEAT, ROOT, Leat, cpu_seconds, program
from table import Table

sys.path.insert(0, ROOT)

from tests.support.identity_provider import Key, key_set, settings

CONNECTIONS = (1, 16)
JOB = """job "blog" { edition = 4 }
from "users" :into(table "users" [[ id text primary key, name text, posts integer ]])
query "me" { allow = "users", params = { me = "text" }, claims = { me = "sub" }, one = true,
             sql = "select id, name, posts from users where id = :me" }
"""


class Bench(Table):
    def __init__(self, args):
        super().__init__(args.dir, f"medians (min-max) of {args.pairs} pairs")
        self.args, self.home, self.data = args, Path(self.fresh("jwt")), self.fresh("data")
        self.users = [f"user-{i:019}" for i in range(args.users)]
        key = Key("RS256", "2a9d4f0c7be15368")
        (self.home / "jwks.json").write_text(key_set(key))
        (self.home / "leat.lua").write_text(settings('{ file = "jwks.json" }'))
        (self.home / "blog.lua").write_text(JOB)
        token = self.leat("token", "add", "app", "--query", "blog").strip()
        usual = {"iat": int(time.time()), "azp": "c" * 32, "scope": "openid profile email"}
        self.requests = {
            "jwt": [("", key.token(sub=u, email=f"{u}@example.org", **usual)) for u in self.users],
            "token": [(f"?me={u}", token) for u in self.users],
        }
        for who, requests in self.requests.items():
            (self.home / who).write_text("".join(f"{query} {text}\n" for query, text in requests))

    def leat(self, *args, **more):
        return subprocess.check_output([LEAT, *args, "--data", self.data], text=True, **more)

    def fill(self):
        rows = "".join(json.dumps({"id": u, "name": "Ann", "posts": 3}) + "\n" for u in self.users)
        position = json.loads(self.leat("produce", "users", "--json", input=rows))["position"]
        self.leat("query", "blog", "me", "--param", f"me={self.users[0]}", "--wait", "60000",
                  "--min-position", position)

    def first_uses(self, server, who):
        """Sends each request once, and checks its result."""
        before = cpu_seconds(server.pid)
        for user, (query, token) in zip(self.users, self.requests[who], strict=True):
            request = urllib.request.Request(f"http://{server.http}/q/blog/me{query}",
                                             headers={"Authorization": f"Bearer {token}"})
            with urllib.request.urlopen(request) as response:
                if user not in response.read().decode():
                    raise SystemExit(f"bench: the row of {user} is missing")
        return (cpu_seconds(server.pid) - before) * 1e6 / len(self.users)

    def load(self, server, who, connections):
        command = [program("http_load"), server.http.split(":")[1], str(connections),
                   str(self.args.requests), str(len(self.users)), "/q/blog/me", self.home / who]
        self.saw([command[0], "PORT", *command[2:]])
        before = cpu_seconds(server.pid)
        self.numbers(command)
        return (cpu_seconds(server.pid) - before) * 1e6 / self.args.requests

    def measure(self):
        files = self.home / "leat.lua", self.home / "blog.lua"
        with Leat(self, self.data, *files, "--topic", "users=1") as server:
            self.fill()
            first = {who: [self.first_uses(server, who)] for who in ("token", "jwt")}
            for n in CONNECTIONS:
                runs = {"jwt": [], "token": []}
                for i in range(self.args.pairs):
                    for who in sorted(runs, reverse=i % 2 == 1):
                        runs[who].append(self.load(server, who, n))
                self.row(f"keyed query, {n} connection{'s' * (n > 1)}, CPU, JWT / token", "us",
                         runs["jwt"], runs["token"], less=True, gate=1.1)
            self.row("first use, on a new connection, CPU, JWT / token", "us", first["jwt"],
                     first["token"], less=True)
        return self.finish("bench-jwt.json")


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    p.add_argument("--users", type=int, default=1000, help="users, each with a JWT (1,000)")
    p.add_argument("--pairs", type=int, default=7, help="pairs of runs (7)")
    p.add_argument("--requests", type=int, default=100_000, help="requests per run (100,000)")
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"), help="where the data goes")
    return Bench(p.parse_args()).measure()


if __name__ == "__main__":
    sys.exit(main())
