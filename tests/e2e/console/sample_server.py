# SPDX-License-Identifier: Apache-2.0
"""A server with sample data for every console page, for manual inspection and screenshots.

    tests/e2e/console/sample_server.py                 prints a link; runs until Ctrl-C
    tests/e2e/console/sample_server.py --shots DIR     saves each page: light, dark and narrow

One job has failed records, one has windows and a late record, and one waits for its topic. A
consumer group lags.
"""

import argparse
import json
import math
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.selenium_browser import Browser
from tests.support.raw_kafka import batch
from tests.support.schema_samples import reading, register
from tests.support.server import ROOT, Server
from tests.support.topic_samples import commit

JOBS = ["examples/repairs/job.lua", "examples/weather/job.lua",
        "scripts/templates/jobs/pageviews.lua"]
TOPICS = ["workshop.bikes=1", "workshop.orders=3", "weather.readings=1"]
NAMES = {":topic": "workshop.orders", ":group": "billing", ":job": "weather",
         ":subject": "workshop.orders-value"}
VIEWPORTS = {"light": (1280, False), "dark": (1280, True), "narrow": (400, False)}
HOUR_MS = 3600_000
FRAME = {"name": "frame", "type": "string"}
MINUTES = {"name": "minutes", "type": "int", "default": 0, "unit": "min"}


def send(server: Server, topic: str, key: str, records: list[Any], partition: int = 0) -> None:
    with server.connect() as c:
        c.produce(topic, partition,
                  batch([(r[key].encode(), json.dumps(r).encode()) for r in records]))


def repair(server: Server, n: int, minutes: int) -> None:
    at = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    events = [{"type": "Accepted", "frame": f"f{n % 3}", "ticket": 2**63 - 1 - n,
               "customer": {"name": "Ida Berg", "tags": ["regular", "cargo"]}},
              {"type": "Worked", "minutes": minutes}, {"type": "Done"}]
    send(server, "workshop.orders", "id", [{"id": f"o{n}", **e, "at": at} for e in events], n % 3)


def measure(server: Server, hours_ago: list[int]) -> None:
    now = int(time.time() * 1000)
    send(server, "weather.readings", "station", [
        {"station": station, "time": now - hours * HOUR_MS,
         "temp": round(mean + 12 * math.sin(hours / 70) + 6 * math.sin(hours / 4), 1)}
        for hours in hours_ago for station, mean in (("oslo", 37), ("lisbon", 66))])


@contextmanager
def workshop() -> Iterator[Server]:
    topics = [word for topic in TOPICS for word in ("--topic", topic)]
    with Server(*(str(ROOT / job) for job in JOBS), *topics, command="run") as server:
        send(server, "workshop.bikes", "frame",
             [{"frame": f"f{n}", "owner": name} for n, name in enumerate(("Ida", "Omar", "Lin"))])
        for fields in ([FRAME], [FRAME, MINUTES]):
            register(server, NAMES[":subject"], reading(*fields, name="Order"))
        server.settled("repairs")
        for n, minutes in enumerate((45, 3000, 30, 0, 90, 1200, 20, 75)):
            repair(server, n, minutes)
        measure(server, [*range(480, 0, -6), 200])
        with server.connect() as c:
            for partition in range(3):
                commit(c, "billing", "workshop.orders", partition, 3)
        server.settled("repairs")
        server.settled("weather")
        yield server


def addresses(browser: Browser) -> list[str]:
    """Returns a sample path for each route in routes.js."""
    routes = browser.run("return import('/console/routes.js').then((m) => m.routes)")
    return ["/".join(NAMES.get(part, part) for part in route[0].split("/")) for route in routes]


def keep_busy(server: Server, done: threading.Event) -> None:
    n = 100
    while not done.wait(0.5):
        n += 1
        repair(server, n, 15 + n % 60)
        measure(server, [0] * int(20 + 15 * math.sin(n / 9)))


def take_screenshots(server: Server, directory: Path, only: list[str]) -> None:
    browser = Browser()
    browser.open(server, login=True)
    for address in only or addresses(browser):
        browser.open(server, address)
        for name, (width, dark) in VIEWPORTS.items():
            browser.viewport(width, dark)
            height = min(browser.run("return document.body.scrollHeight"), 1600)
            browser.viewport(width, dark, height)
            browser.shot(directory / f"{address.replace('/', '-') or 'overview'}-{name}.png")


def main() -> None:
    parser = argparse.ArgumentParser(description="A server with sample data for the console.")
    parser.add_argument("--shots", type=Path, help="the directory for screenshots")
    parser.add_argument("--after", type=int, default=30, help="seconds of traffic before the shots")
    parser.add_argument("address", nargs="*", help="a path under /console/; default: all pages")
    args = parser.parse_args()
    done = threading.Event()
    with workshop() as server, suppress(KeyboardInterrupt):
        traffic = threading.Thread(target=keep_busy, args=(server, done))
        traffic.start()
        try:
            print(server.console_link(), flush=True)
            done.wait(args.after if args.shots else None)
            take_screenshots(server, args.shots, args.address)
        finally:
            done.set()
            traffic.join()


if __name__ == "__main__":
    main()
