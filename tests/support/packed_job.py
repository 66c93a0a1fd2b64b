# SPDX-License-Identifier: Apache-2.0
"""Packs a job file as `leat plan --http` does (scripts/host/job_code_bundle.c)."""
import base64


def packed_job(path: str, source: str) -> str:
    """Returns the base64 of a job without modules, parameters or schemas."""
    texts = [text.encode() for text in ("job", "", path, source)]
    return base64.b64encode(b"".join(len(t).to_bytes(4, "big") + t for t in texts)).decode()
