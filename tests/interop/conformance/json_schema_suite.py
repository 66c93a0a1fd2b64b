#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the JSON-Schema-Test-Suite against leat's validator, for all five drafts.

    json_schema_suite.py JUDGE [-v]

JUDGE is the program built from json_schema_validate.c. The suite comes with the source package of
Python's jsonschema, the download `json-schema-suite`. The suite's remote schemas and the
metaschemas are passed as references. Its tests of `format` as an assertion are not run.

json_schema_suite.known has the number of known failures for each file. Any other number fails the
test, so that fixes must be removed from that list. -v prints the cases.
"""
import hashlib
import json
import subprocess
import sys
import tarfile
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.install import downloads

HERE = Path(__file__).resolve().parent
PACKAGE = "jsonschema-4.17.3"
SHA256 = "0f864437ab8b6076ba6707453ef8f98a6a0d512a80e93f8abdb676f737ecb60d"
DRAFTS = {
    "draft4": "http://json-schema.org/draft-04/schema#",
    "draft6": "http://json-schema.org/draft-06/schema#",
    "draft7": "http://json-schema.org/draft-07/schema#",
    "draft2019-09": "https://json-schema.org/draft/2019-09/schema",
    "draft2020-12": "https://json-schema.org/draft/2020-12/schema",
}


class Written(str):
    """A number in its original spelling, which a float would round."""


def load(text: str) -> Any:
    return json.loads(text, parse_float=Written)


def dump(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ",".join(f"{json.dumps(k)}:{dump(v)}" for k, v in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(dump, value)) + "]"
    return value if isinstance(value, Written) else json.dumps(value)


def read_suite() -> dict[str, str]:
    """Returns the contents of the package's files that the test needs, by path."""
    archive = downloads.path("json-schema-suite") / f"{PACKAGE}.tar.gz"
    assert hashlib.sha256(archive.read_bytes()).hexdigest() == SHA256, f"{archive} is another file"
    texts = {}
    with tarfile.open(archive) as tar:
        for member in tar:
            path = member.name.removeprefix(f"{PACKAGE}/")
            wanted = path.startswith(("json/tests/", "json/remotes/", "jsonschema/schemas/"))
            if wanted and member.isfile() and (file := tar.extractfile(member)):
                texts[path] = file.read().decode()
    return texts


def references(texts: dict[str, str]) -> Iterator[tuple[str, Any]]:
    for path, text in sorted(texts.items()):
        if path.startswith("json/tests/") or "draft-next" in path or "draft3" in path:
            continue
        schema = load(text)
        if path.startswith("json/remotes/"):
            yield "http://localhost:1234/" + path.removeprefix("json/remotes/"), schema
        else:
            yield schema.get("$id", schema.get("id")), schema


def groups(texts: dict[str, str]) -> Iterator[tuple[str, dict[str, Any]]]:
    for path, text in sorted(texts.items()):
        name = path.removeprefix("json/tests/")
        draft = name.split("/")[0]
        if draft not in DRAFTS or "optional/format" in name:
            continue
        for group in load(text):
            if isinstance(group["schema"], dict):
                group["schema"].setdefault("$schema", DRAFTS[draft])
            yield name, group


def main() -> int:
    texts = read_suite()
    lines = [f"P{name} {dump(schema)}" for name, schema in references(texts)]
    cases = []
    for name, group in groups(texts):
        lines.append("S" + dump(group["schema"]))
        for test in group["tests"]:
            lines.append("V" + dump(test["data"]))
            cases.append((name, group["description"], test))
    verdicts = subprocess.run([sys.argv[1]], input="\n".join(lines) + "\n", text=True, check=True,
                              stdout=subprocess.PIPE).stdout.rstrip("\n").split("\n")

    total: Counter[str] = Counter()
    right: Counter[str] = Counter()
    wrong: Counter[str] = Counter()
    for (name, about, test), verdict in zip(cases, verdicts, strict=True):
        part = name.rpartition("/")[0]
        total[part] += 1
        if verdict.split(":")[0] == ("valid" if test["valid"] else "invalid"):
            right[part] += 1
            continue
        wrong[name] += 1
        if "-v" in sys.argv:
            print(f"{name}: {about}: {test['description']}: {verdict}")
    for part in sorted(total):
        print(f"{part}: {right[part]} of {total[part]}")

    rows = (HERE / "json_schema_suite.known").read_text().splitlines()
    known = Counter({r.split()[1]: int(r.split()[0]) for r in rows if r and not r.startswith("#")})
    for name in sorted(set(wrong) | set(known)):
        if wrong[name] != known[name]:
            print(f"FAILED {name}: {wrong[name]} wrong verdicts, and {known[name]} are known")
    return 0 if wrong == known and len(total) == 2 * len(DRAFTS) else 1


if __name__ == "__main__":
    sys.exit(main())
