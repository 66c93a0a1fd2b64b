# SPDX-License-Identifier: Apache-2.0
"""Compiles a TypeScript program against the types that openapi-typescript generates."""

import shutil
import subprocess
from pathlib import Path

from tests.install import downloads


def compile_client(source: Path, document: str, folder: Path) -> list[str]:
    """Builds `source`, which imports "./api.js", in a new directory. Returns its command."""
    modules = downloads.path_for_case("typescript") / "node_modules"
    folder.mkdir()
    (folder / "node_modules").symlink_to(modules)
    (folder / "package.json").write_text('{"type": "module"}')
    (folder / "openapi.json").write_text(document)
    shutil.copy(source, folder / "client.ts")
    generate = [modules / ".bin/openapi-typescript", "openapi.json", "--output", "api.ts"]
    subprocess.run(generate, cwd=folder, check=True)
    options = "--strict --skipLibCheck --target es2022 --module nodenext"
    subprocess.run([modules / ".bin/tsc", *options.split(), "client.ts"], cwd=folder, check=True)
    return ["node", str(folder / "client.js")]
