# SPDX-License-Identifier: Apache-2.0
"""A Selenium driver for Chromium against a real server. Controls are found by their visible text.

    class Groups(ConsoleTest):
        def test_a_group_opens(self) -> None:
            self.browser.open(server, "groups")
            self.browser.click("billing")
            self.browser.see("3 members")

No method returns an element, so there are no stale references, and every lookup waits. After each
test, every control must have an accessible name and the browser log must be empty, which catches
Content Security Policy violations and cross-origin requests. A failed test saves a screenshot in
`screenshots` next to the binary.
"""

import atexit
import functools
import os
import re
import shutil
import unittest
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from selenium import webdriver
from selenium.common import exceptions
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.select import Select

from tests.support.server import Server, binary, free_port, until

__all__ = ["Browser", "ConsoleTest", "Keys"]

FLAGS = ["--headless=new", "--no-sandbox", "--no-zygote", "--disable-dev-shm-usage",
         "--disable-gpu", "--disable-extensions", "--disable-component-update",
         "--disable-smooth-scrolling", "--no-proxy-server", "--lang=en-US", "--in-process-gpu",
         "--disable-features=BackForwardCache,SpareRendererForSitePerProcess,InitialWebUI,"
         "WebUIReloadButton,WebUIOmniboxPopup,WebUIOmniboxAimPopup,PreloadTopChromeWebUI",
         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"]
REDRAWN = (exceptions.StaleElementReferenceException, exceptions.NoSuchElementException,
           exceptions.ElementClickInterceptedException, exceptions.ElementNotInteractableException)
NAMED_ROLES = {"button", "link", "textbox", "searchbox", "combobox", "checkbox", "radio", "switch",
               "spinbutton", "slider", "dialog", "image", "progressbar", "DisclosureTriangle"}
SERVER_GONE = re.compile(r"net::ERR_(CONNECTION_\w+|EMPTY_RESPONSE|INCOMPLETE_CHUNKED_ENCODING|"
                         r"SOCKET_NOT_CONNECTED|CONTENT_LENGTH_MISMATCH)")
CONTROLS = "a, button, summary, input, select, textarea, [contenteditable=true], [tabindex]"
FIELDS = "input, select, textarea, [contenteditable=true]"

# Finds a control by its full name, or a row by one of its cells. If a dialog is open, only its
# controls are searched; otherwise <main> is searched before the menu and header.
FIND = """
const nameOf = (e) => (e.ariaLabel ?? (e.labels?.[0]?.querySelector("span") ?? e.labels?.[0] ?? e)
    .innerText ?? e.textContent).replace(/\\s+/g, " ").trim();
const find = (name, selector) => {
    const dialog = [...document.querySelectorAll("dialog[open]")].pop();
    const all = (dialog ? [dialog] : [...document.querySelectorAll("main"), document])
        .flatMap((root) => [...root.querySelectorAll(selector)])
        .filter((e) => e.checkVisibility() && !e.disabled && !e.ariaBusy &&
            !(e.type === "submit" && e.form?.ariaBusy));
    return all.find((e) => nameOf(e) === name) ??
        all.find((e) => [...e.childNodes].some((part) => !e.matches("main, aside, select") &&
            part.textContent.trim() === name));
};
"""


class Browser:
    def __init__(self) -> None:
        driver = shutil.which("chromedriver")
        if driver is None:
            raise SystemExit("no chromedriver: install what cmake/packages.test lists")
        options = webdriver.ChromeOptions()
        for flag in FLAGS:
            options.add_argument(flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        options.ignore_local_proxy_environment_variables()
        service = Service(driver, port=free_port(), env={**os.environ, "TZ": "Asia/Kolkata"})
        self.driver = webdriver.Chrome(service=service, options=options)
        atexit.register(self.driver.quit)
        self.driver.set_script_timeout(120)
        self.expected: set[int] = set()
        self.viewport()

    def run(self, script: str, *args: Any) -> Any:
        """Runs a function body in the page, and awaits the result if it is a promise."""
        return self.driver.execute_script(script, *args)

    def wait(self, what: str, condition: Callable[[], Any]) -> Any:
        def attempt() -> Any:
            try:
                return condition()
            except REDRAWN:
                return None
        return until(lambda: f"{what}; the page shows:\n{self.text()[:3000]}\n{self.log_errors()}",
                     attempt)

    def open(self, server: Server, address: str = "", login: bool = False) -> None:
        """Loads a path under /console/ from scratch, and waits until it is rendered."""
        if login:
            self.driver.get(server.console_link())
            self.see("Help", "header")
            self.gone("Read-only", "header")
        if "#" in address:
            self.driver.get("about:blank")
        self.driver.get(f"http://{server.http}/console/{address}")
        self.settle()

    @contextmanager
    def other_tab(self) -> Iterator[None]:
        first = self.driver.current_window_handle
        self.driver.switch_to.new_window("tab")
        try:
            yield
        finally:
            self.driver.close()
            self.driver.switch_to.window(first)

    def settle(self) -> None:
        self.wait("the page is rendered", lambda: self.run(
            "return !!document.querySelector('main > *') && !document.querySelector('.loading')"))

    def viewport(self, width: int = 1280, dark: bool = False, height: int = 800) -> None:
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {
            "features": [{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}]})

    def shot(self, path: str | Path) -> None:
        Path(path).parent.mkdir(parents=True, exist_ok=True)
        self.driver.save_screenshot(str(path))

    # --- reading ---

    def address(self) -> str:
        """Returns the part of the URL after /console/."""
        return str(self.driver.current_url.partition("/console/")[2])

    def text(self, within: str = "body") -> str:
        return str(self.run("return [...document.querySelectorAll(arguments[0])]"
                            ".map((e) => e.innerText ?? e.textContent).join('\\n')", within))

    def see(self, text: str, within: str = "body") -> None:
        self.wait(f"{within} shows {text!r}", lambda: text in self.text(within))

    def gone(self, text: str, within: str = "body") -> None:
        self.wait(f"{within} no longer shows {text!r}", lambda: text not in self.text(within))

    def rows(self, label: str) -> list[list[str]]:
        """Returns a table's current cells, or no rows if the table is absent."""
        return list(self.run("""
            const table = [...document.querySelectorAll("table")]
                .find((t) => t.ariaLabel === arguments[0]);
            return [...table?.tBodies[0].rows ?? []]
                .map((row) => [...row.cells].map((cell) => cell.innerText.trim()))""", label))

    def focused(self) -> str:
        return str(self.run(FIND + "return nameOf(document.activeElement)"))

    # --- acting ---

    def act(self, name: str, selector: str, action: Callable[[Any], Any]) -> None:
        def attempt() -> bool:
            element = self.run(FIND + "return find(...arguments)", name, selector)
            return element is not None and action(element) is not False
        self.wait(f"a control is named {name!r}", attempt)

    def click(self, name: str) -> None:
        """Focuses and clicks in one step, since an update can move the element in between."""
        self.wait(f"a control is named {name!r}", lambda: self.run(FIND + """
            const e = find(...arguments);
            e?.focus();
            e?.dispatchEvent(new MouseEvent("click", { bubbles: true, cancelable: true }));
            return !!e""", name, CONTROLS))

    def fill(self, label: str, text: str) -> None:
        """Replaces the text of a field, or chooses an option by its text or value."""
        def enter(field: Any) -> None:
            if field.tag_name == "select":
                try:
                    Select(field).select_by_visible_text(text)
                except exceptions.NoSuchElementException:
                    Select(field).select_by_value(text)
            elif field.get_dom_attribute("type") == "file":
                field.send_keys(text)
            else:
                self.run("arguments[0].focus()", field)
                self.chord(Keys.CONTROL, "a")
                self.press(Keys.BACKSPACE)
                self.driver.execute_cdp_cmd("Input.insertText", {"text": text})
                self.wait("the editor contains the text", lambda: self.run("""
                    const rich = document.activeElement.closest(".CodeMirror")?.CodeMirror;
                    return !rich || rich.getValue() === arguments[0]""", text))
        self.act(label, FIELDS, enter)

    def keyboard(self) -> Any:
        self.wait("the editor is loaded",
                  lambda: self.run("return !document.querySelector('.editor .loading')"))
        return webdriver.ActionChains(self.driver)

    def press(self, *keys: str) -> None:
        self.keyboard().send_keys(*keys).perform()

    def chord(self, modifier: str, key: str) -> None:
        self.keyboard().key_down(modifier).send_keys(key).key_up(modifier).perform()

    def tab_to(self, name: str) -> None:
        """Presses Tab or Shift+Tab until the control has the focus."""
        def step(element: Any) -> bool:
            position = self.run(
                "return document.activeElement.compareDocumentPosition(arguments[0])", element)
            if position & 2:
                self.chord(Keys.SHIFT, Keys.TAB)
            elif position:
                self.press(Keys.TAB)
            return not position
        self.act(name, CONTROLS, step)

    # --- checks after every test ---

    def expect_status(self, *statuses: int) -> None:
        """Allows these HTTP error statuses, which the browser reports in its log."""
        self.expected.update(statuses)

    def log_errors(self) -> list[str]:
        """Returns new browser log messages, except expected statuses and connection errors."""
        messages = [entry["message"] for entry in self.driver.get_log("browser")]
        return [m for m in messages if not SERVER_GONE.search(m)
                and not any(f"responded with a status of {s} " in m for s in self.expected)]

    def unnamed(self) -> list[str]:
        """Returns the roles of the controls that have no name in the accessibility tree."""
        nodes = self.driver.execute_cdp_cmd("Accessibility.getFullAXTree", {})["nodes"]
        return [n["role"]["value"] for n in nodes if not n["ignored"]
                and n["role"]["value"] in NAMED_ROLES and not n.get("name", {}).get("value")]

    def reset(self) -> None:
        self.run("if (location.host) { localStorage.clear(); sessionStorage.clear(); }")
        self.driver.get("about:blank")
        self.log_errors()
        self.expected.clear()
        self.viewport()


@functools.cache
def shared_browser() -> Browser:
    return Browser()


class ConsoleTest(unittest.TestCase):
    @property
    def browser(self) -> Browser:
        return shared_browser()

    def run(self, result: Any = None) -> Any:
        """Wraps the test method, so that the checks run before its servers are stopped."""
        test = getattr(self, self._testMethodName)

        @functools.wraps(test)
        def checked() -> None:
            try:
                test()
                self.assertEqual(self.browser.log_errors(), [])
                self.assertEqual(self.browser.unnamed(), [], "controls without a name")
            except Exception:
                self.browser.shot(Path(binary()).parent / "screenshots" / f"{test.__name__}.png")
                raise
            finally:
                self.browser.reset()

        setattr(self, self._testMethodName, checked)
        return super().run(result)
