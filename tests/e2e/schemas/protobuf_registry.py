#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `leat schema` with .proto files and their imports, and leat without libprotobuf."""
import json
import os
import re
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Result, Server, leat, main

HEAD = 'syntax = "proto3"; package shop; '
MONEY = HEAD + "message Money { int64 cents = 1; }"
LINE = HEAD + 'import "shop/money.proto"; message Line { Money price = 1; }'
ORDER = (HEAD + 'import "shop/line.proto"; import "shop/money.proto"; '
         'import "google/type/date.proto"; '
         "message Order { string id = 1; repeated Line lines = 2; Money total = 3; }")
FILE = ("proto/shop/order.proto", "--subject", "orders-value")


class Files(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-test-")))
        self.where: tuple[str, ...] = ()
        (self.folder / "proto/shop").mkdir(parents=True)
        for name, text in (("money", MONEY), ("line", LINE), ("order", ORDER)):
            self.write(name, text)

    def write(self, name: str, text: str) -> None:
        (self.folder / f"proto/shop/{name}.proto").write_text(text)

    def schema(self, *words: str, code: int = 0) -> Result:
        done: Result = leat("schema", *words, *self.where, cwd=self.folder, code=code)
        return done

    def test_imports_become_references(self) -> None:
        self.where = ("--data", self.enterContext(Server()).data)
        self.assertIn("register it first", self.schema("check", *FILE, code=1).err)
        done = self.schema("register", *FILE)
        self.assertEqual(re.findall(r"as (\S+)", done.err),
                         ["shop/money.proto@1", "shop/line.proto@1"])
        self.assertIn("orders-value@1 with id 3", done.out)

        self.schema("pull", "orders-value")
        self.assertIn("already registered",
                      self.schema("register", "schemas/orders-value.proto").out)

        self.write("order", ORDER.replace("string id", "double id"))
        changes = json.loads(self.schema("check", *FILE, "--json", code=4).out)["changes"]
        self.assertEqual([(c["field"], c["verdict"]) for c in changes], [("id", "refused")])

        self.write("order", ORDER)
        self.write("money", MONEY.replace("int64", "string"))
        self.assertRegex(self.schema("diff", "orders-value", FILE[0]).out,
                         r"lines\.price\.cents +type int64 → string")
        self.assertIn("FIELD_SCALAR_KIND_CHANGED", self.schema("register", *FILE, code=4).err)

        (self.folder / "proto/shop/money.proto").unlink()
        self.assertIn("no field differs", self.schema("diff", "orders-value", FILE[0]).out)
        done = self.schema("register", *FILE)
        self.assertIn("already registered", done.out)
        self.assertIn("is taken from shop/money.proto@1", done.err)

    def test_a_missing_library_is_named(self) -> None:
        diff = ("schema", "diff", FILE[0], FILE[0])
        self.assertIn("no field differs", leat(*diff, cwd=self.folder).out)
        prefix = Path(os.environ.get("PROTOBUF_PREFIX", "/usr"))
        name = "libprotobuf.so.*"
        for library in (*prefix.glob(f"lib/{name}"), *prefix.glob(f"lib/*/{name}")):
            (self.folder / library.name).touch()
        done = leat(*diff, cwd=self.folder, code=1, env={"LD_LIBRARY_PATH": str(self.folder)})
        self.assertIn("install the package libprotobuf", done.err)


if __name__ == "__main__":
    main()
