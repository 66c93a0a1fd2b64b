# SPDX-License-Identifier: Apache-2.0
"""Backing up and restoring a test's server, which runs the job `relay`."""

import os
import shutil
import time
from pathlib import Path

from tests.support.server import Server, leat, until


def back_up(server: Server) -> None:
    leat("backup", server.folder + "/backups", "--data", server.data)


def restore_files(server: Server) -> None:
    shutil.rmtree(server.data)
    leat("restore", server.folder + "/backups", "--data", server.data)


def expect_backup_warning(server: Server) -> None:
    assert not server.settled("relay")["schema_why"]
    file, then = Path(server.data, "jobs/relay/backed-up"), time.time() - 3.5 * 24 * 3600
    until("the job looks for a backup", file.exists)
    os.utime(file, (then, then))
    server.wait_job("relay", lambda job: "shop has had no backup for 3 days" in job["schema_why"])
    back_up(server)
    server.wait_job("relay", lambda job: not job["schema_why"])
