#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""leat refuses a library that breaks an assumption, when it is configured or first used.

Each test changes one behaviour of the real library, with a wrapper that it compiles.
"""

import os
import sqlite3
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import ROOT, binary, main

WRAPPER = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <string.h>
#define REAL ((int (*)(...))dlsym(RTLD_NEXT, __func__))
"""


class LibraryTest(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def call(self, *command: str | Path, fails: bool = False, **env: str) -> str:
        """Runs a command, and returns its output as one line."""
        r = subprocess.run(
            command, cwd=self.dir, env=os.environ | env, capture_output=True, text=True, check=False
        )
        output = " ".join((r.stdout + r.stderr).split())
        self.assertIn(r.returncode, (1, 2) if fails else (0,), output)
        return output

    def compile(self, source: str, *options: str) -> None:
        (self.dir / "wrapper.c").write_text(source)
        self.call("cc", "-std=gnu23", "-fPIC", "wrapper.c", *options)


class AtFirstUse(LibraryTest):
    def expect(self, message: str, source: str, fails: bool = True) -> None:
        self.compile(WRAPPER + source, "-shared", "-o", "wrapper.so")
        output = self.call(
            binary(),
            "test",
            ROOT / "tests/jobs/semantics/library_versions.lua",
            fails=fails,
            LD_PRELOAD=str(self.dir / "wrapper.so"),
            ASAN_OPTIONS="verify_asan_link_order=0",
        )
        self.assertIn(message, output)

    def expect_of_dump(self, message: str, edit: str) -> None:
        """`edit` changes the n bytes of `dump`."""
        self.expect(
            message,
            """static unsigned char dump[9999]; static size_t n;
            static int keep(void *L, void *p, size_t k, void *arg) {
                memcpy(dump + n, p, k); n += k; return 0; }
            int lua_dump(void *L, int (*write)(...), void *arg, int strip) {
                n = 0; REAL(L, keep, arg, strip); EDIT; return write(L, dump, n, arg); }
            """.replace("EDIT", edit),
        )

    def test_the_real_libraries_are_accepted(self) -> None:
        self.expect(" 0 failed", "", fails=False)

    def test_lua_5_5(self) -> None:
        self.expect("is not Lua 5.4", "double lua_version(void *L) { return 505; }")

    def test_another_layout_of_dumps(self) -> None:
        self.expect_of_dump("bytecode that leat cannot read", "n--")

    def test_other_instructions(self) -> None:
        self.expect_of_dump("compiles to other instructions", "dump[60] ^= strip")

    def test_a_stricter_loader(self) -> None:
        self.expect(
            "cannot run the bytecode that leat writes",
            """int luaL_loadbufferx(void *L, char *p, size_t n, char *name, char *mode) {
                return REAL(L, p, n - (*mode == 'b'), name, mode); }""",
        )

    def test_old_sqlite(self) -> None:
        self.expect("older than 3.40", "int sqlite3_libversion_number(void) { return 3039004; }")

    def test_sqlite_without_test_controls(self) -> None:
        if sqlite3.sqlite_version_info >= (3, 47):
            self.skipTest("this SQLite may not need the workaround")
        self.expect("wrong rows from a right join", "int sqlite3_test_control() { return 0; }")

    def test_another_json_subtype(self) -> None:
        self.expect("marks their results", "int sqlite3_value_subtype(void *v) { return 1; }")

    def test_other_query_plans(self) -> None:
        self.expect(
            "describes query plans",
            """int sqlite3_prepare_v2(void *h, char *sql, int n, void *s, void *tail) {
                if (strncmp(sql, "EXPLAIN", 7) == 0) sql = "SELECT 0, 0, 0, 'SCAN TABLE t'";
                return REAL(h, sql, n, s, tail); }""",
        )


class WhenConfigured(LibraryTest):
    def configure(self, script: str, *options: str, fails: bool = True) -> str:
        (self.dir / "CMakeLists.txt").write_text(
            f"""cmake_minimum_required(VERSION 4.4)
            project(probe C)
            set(CMAKE_MODULE_PATH "{ROOT}/cmake")
            find_package(PkgConfig)
            {script}"""
        )
        command = ("cmake", "-GNinja", "-S.", "-Bbuild", *options)
        return self.call(*command, fails=fails, PKG_CONFIG_LIBDIR=str(self.dir), PKG_CONFIG_PATH="")

    def test_versions_of_lua(self) -> None:
        for version, fails in (("5.5.0", True), ("5.4.3", True), ("5.4.10", False)):
            (self.dir / "lua.pc").write_text(f"Name: Lua\nDescription: Lua\nVersion: {version}\n")
            output = self.configure("include(lua)", fails=fails)
            self.assertEqual(f"but found {version}" in output, fails, output)

    def configure_libraft(self, after_step: str, release: int = 1, fails: bool = True) -> str:
        prefix, archive = next(
            (prefix, archive)
            for prefix in (ROOT / "build/libraft/usr", Path("/usr/local"), Path("/usr"))
            for archive in (*prefix.glob("lib*/libraft.a"), *prefix.glob("lib/*/libraft.a"))
        )
        header = (prefix / "include/raft.h").read_text()
        self.call("mkdir", "-p", "include", "lib")
        (self.dir / "include/raft.h").write_text(header.replace("RELEASE 1", f"RELEASE {release}"))
        self.call("objcopy", "--redefine-sym", "raft_step=real_step", archive, "lib/libraft.a")
        self.compile(
            f"""#include "include/raft.h"
            int real_step(...);
            static struct raft_entry copy;
            int raft_step(struct raft *r, struct raft_event *e, struct raft_update *u) {{
                int rc = real_step(r, e, u); {after_step}; return rc; }}""",
            "-c",
        )
        self.call("ar", "rs", "lib/libraft.a", "wrapper.o")
        return self.configure("include(libraft)", f"-DLEAT_LIBRAFT={self.dir}", fails=fails)

    def test_libraft(self) -> None:
        self.configure_libraft("", fails=False)
        self.assertIn("it is version 0.22.2", self.configure_libraft("", release=2))
        for after_step, message in (
            ("u->entries.batch = &copy", "`barrier`, and not a copy"),
            ("raft_malloc(1)", "frees an event's configuration"),
            ("r->candidate_state.in_pre_vote = 0", "begins a pre-vote"),
            ("__builtin_trap()", "crashes with it"),
        ):
            self.assertIn(message, self.configure_libraft(after_step))

    def test_a_missing_feature_is_the_last_line_of_a_build(self) -> None:
        self.configure(
            """include(missing_feature)
            leat_missing_feature(libraft "no cluster (it's `absent`)")
            add_custom_target(leat ALL echo linked)""",
            fails=False,
        )
        output = self.call("cmake", "--build", "build")
        self.assertTrue(output.endswith("WARNING: no cluster (it's `absent`)"), output)


if __name__ == "__main__":
    main()
