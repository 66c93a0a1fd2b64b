# SPDX-License-Identifier: Apache-2.0
"""Prepares each process of the download `python`, which Python does by importing this file."""

import ctypes
import sys
from pathlib import Path

# Tests compare leat's results with those of the module sqlite3, and Python may bring a newer SQLite
# than the system's. The module uses whichever is already loaded.
ctypes.CDLL(str(Path(sys.prefix, "lib/libsqlite3.so")))
sys.path.append(str(Path(sys.prefix).with_name("libraries")))
