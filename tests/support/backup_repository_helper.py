# SPDX-License-Identifier: Apache-2.0
"""Test helper for a backup repository: creates, inspects and restores backups."""
import hashlib
import json
import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.support.runner import require_failpoints
from tests.support.server import Result, Server, binary, leat


def digest(content: bytes) -> str:
    return hashlib.blake2b(content, digest_size=32).hexdigest()


class Vault:
    def __init__(self, server: Server) -> None:
        self.server, self.path = server, Path(server.folder, "vault")

    def backup(self, *args: object, **more: Any) -> Result:
        return leat("backup", self.path, "--data", self.server.data, *args, **more)

    def take(self, *args: object) -> dict[str, Any]:
        return dict(json.loads(self.backup("--json", *args).out))

    def restore(self, into: Server, *args: object, **more: Any) -> Result:
        return leat("restore", self.path, *args, "--data", into.data, **more)

    def manifest(self, number: int) -> dict[str, Any]:
        return dict(json.loads((self.path / f"backups/{number}.json").read_text()))

    def states(self) -> dict[int, str]:
        done = leat("backup", "verify", self.path, "--json", code=None)
        states = {row["backup"]: row["state"] for row in json.loads(done.out)}
        assert done.code == ("unusable" in states.values()), done
        return states

    @contextmanager
    def halted(self, point: str, switch: str = "", code: int = 0) -> Iterator[None]:
        """Runs a backup that pauses at the failpoint until the block ends."""
        require_failpoints({"LEAT_FAIL": point})
        with subprocess.Popen([binary(), "backup", self.path, "--data", self.server.data],
                              env={**os.environ, "LEAT_FAIL": f"{point},{switch}"},
                              stdout=subprocess.DEVNULL) as backup:
            assert os.WIFSTOPPED(os.waitpid(backup.pid, os.WUNTRACED)[1])
            try:
                yield
            finally:
                backup.send_signal(signal.SIGCONT)
        assert backup.returncode == code
