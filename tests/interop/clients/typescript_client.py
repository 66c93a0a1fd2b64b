# SPDX-License-Identifier: Apache-2.0
"""Compiles a TypeScript program against the types that openapi-typescript generates."""

import shutil
from pathlib import Path

from tests.interop.clients.install_client_libraries import call, node_modules


def compile_client(source: Path, document: str, folder: Path) -> list[str]:
    """Builds `source`, which imports "./api.js", in a new directory. Returns its command."""
    modules = node_modules("node/typescript")
    folder.mkdir()
    (folder / "node_modules").symlink_to(modules)
    (folder / "package.json").write_text('{"type": "module"}')
    (folder / "openapi.json").write_text(document)
    shutil.copy(source, folder / "client.ts")
    call(folder, modules / ".bin/openapi-typescript", "openapi.json", "--output", "api.ts")
    options = "--strict --skipLibCheck --target es2022 --module nodenext"
    call(folder, modules / ".bin/tsc", *options.split(), "client.ts")
    return ["node", str(folder / "client.js")]
