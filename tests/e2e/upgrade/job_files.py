# SPDX-License-Identifier: Apache-2.0
"""Runs `leat test` and `leat check` on jobs that are given as strings."""
import json
import tempfile
from pathlib import Path

from tests.support.server import leat


def run(command, job, *args, code=0):
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "job.lua").write_text(job)
        Path(folder, "box.proto").write_text("""syntax = "proto3";
            import "google/protobuf/any.proto"; message Box { google.protobuf.Any any = 1; }""")
        Path(folder, "seal.proto").write_text('syntax = "proto3"; message Seal { bytes mark = 1; }')
        return leat(command, "job.lua", *args, cwd=folder, code=code)


def noted_rules(job, edition):
    checked = json.loads(run("check", job, "--edition", edition, "--json").out)
    return {note["rule"] for note in checked["edition_notes"]}
