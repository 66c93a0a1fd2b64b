#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Takes each service, with correct input, through a check, a start, a reload, a restart and a
backup. It must print no warning and no note, and log only changes of state. After a restore it may
only report what needs a decision, and nothing once that is made."""

import argparse
import sys
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.model.lifecycle import changes, plans
from tests.model.lifecycle.hostings import Hosting
from tests.model.lifecycle.machines import Site
from tests.model.lifecycle.models import SERVICES
from tests.support.silence import noise


def operate(life) -> str:
    """Returns all that the server and the commands have printed."""
    m, printed = life.hosting.nodes[0], []

    def command(*words: str):
        result = m.run(*words)
        assert result.code == 0, str(result)
        printed.append(result.out + result.err)

    def work():
        life.traffic(4)
        life.check_all()
        printed.append(m.admin("status"))

    life.in_edition_4 = {job.name for job in life.service.deployed_jobs()}
    life.start()
    command("check", "leat.lua", *life.hosting.options)
    for job in life.service.deployed_jobs():
        command("reload", job.name, "--data", str(m.data))
    work()
    m.process.terminate()
    m.process.wait()
    printed.append(m.log())
    life.operator.restart(m)
    work()
    command("backup", str(life.folder / "quiet"), "--data", str(m.data))
    return "\n".join([*printed, m.log()])


def restore(life) -> str:
    life.live_through([changes.Restore("all")])
    return life.hosting.nodes[0].log()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--services", nargs="+", choices=SERVICES, default=list(SERVICES))
    options = plans.parse_options(parser)
    lines = []
    with ExitStack() as stack:
        site = Site(stack)
        for name in options.services:
            plan = plans.Plan(options.seed, SERVICES[name], Hosting, [])
            with plans.new_life(site, plan, options) as life:
                lines += [f"{name}: {line}" for line in noise(operate(life))]
                lines += [f"{name}, restored: {line}" for line in noise(restore(life))]
    print("\n".join(lines) or "every service is silent")
    return 1 if lines else 0


if __name__ == "__main__":
    sys.exit(main())
