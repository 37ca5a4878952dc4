# SPDX-License-Identifier: Apache-2.0
"""A real browser without a window: Chromium, driven through chromedriver's WebDriver protocol."""
import base64
import json
import os
import shutil
import socket
import subprocess
import urllib.error
import urllib.request

import brokers
import harness
import timeouts

FLAGS = ["--headless=new", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
         "--disable-background-networking", "--disable-component-update", "--window-size=1200,900"]


def missing():
    """Why no browser can run here, or None."""
    for program in ("chromium", "chromedriver"):
        if not shutil.which(program):
            return f"{program} is not installed"
    return None


class Browser:
    def __init__(self, profile):
        self.port = harness.free_port()
        # Chromium cancels its waiting requests when the machine gets a new address, as it does
        # when another test makes a network. A page then lacks some of its scripts.
        os.makedirs(profile, exist_ok=True)
        launcher = brokers.preloading("no_netlink", profile)
        self.driver = subprocess.Popen([*launcher, "chromedriver", f"--port={self.port}"],
                                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        harness.poll_until(self.answers, 20, "chromedriver")
        flags = FLAGS + [f"--user-data-dir={profile}"]
        if hasattr(os, "geteuid") and os.geteuid() == 0:
            flags.append("--no-sandbox")  # Chromium does not start as root with it
        options = {"args": flags, "binary": shutil.which("chromium")}
        self.session = ""
        made = self.call("/session", {"capabilities": {"alwaysMatch": {
            "goog:chromeOptions": options, "goog:loggingPrefs": {"browser": "ALL"}}}})
        self.session = f"/session/{made['sessionId']}"

    def answers(self):
        try:
            socket.create_connection(("127.0.0.1", self.port)).close()
            return True
        except OSError:
            return False

    def call(self, path, body=None, method=None):
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.port}{self.session}{path}",
            None if body is None else json.dumps(body).encode(),
            {"Content-Type": "application/json"}, method=method)
        try:
            with urllib.request.urlopen(request, timeout=60) as answer:
                return json.loads(answer.read())["value"]
        except urllib.error.HTTPError as e:
            text = e.read().decode()[:1000]
            is_late = '"error":"timeout"' in text or '"error":"script timeout"' in text
            raise (timeouts.Timeout if is_late else AssertionError)(text) from None

    def open(self, url):
        self.call("/url", {"url": url})

    def run(self, script, *args):
        """Runs the body of a function in the page and returns its result."""
        return self.call("/execute/sync", {"script": script, "args": args})

    def wait(self, expression, what=None):
        """Waits until an expression is true in the page, and returns its value."""
        return harness.poll_until(lambda: self.run(f"return {expression}"), 15, what or expression)

    def press(self, text, within="body"):
        """Clicks the visible button, link or label with this text, as soon as there is one."""
        selector = json.dumps(f"{within} :is(button, a, label)")
        self.wait(f"""[...document.querySelectorAll({selector})]
            .filter((e) => e.textContent === {json.dumps(text)})
            .filter((e) => e.checkVisibility() && !e.disabled)
            .slice(0, 1).map((e) => e.click()).length""", f"something to press: {text}")

    def type(self, selector, keys):
        """Sends keys to an element, as a keyboard does."""
        self.wait(f"!!document.querySelector({json.dumps(selector)})")
        found = self.call("/element", {"using": "css selector", "value": selector})
        self.call(f"/element/{next(iter(found.values()))}/value", {"text": keys})

    def resize(self, width, height):
        self.call("/goog/cdp/execute", {"cmd": "Emulation.setDeviceMetricsOverride", "params": {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}})

    def screenshot(self):
        """The window as a PNG file."""
        return base64.b64decode(self.call("/screenshot"))

    def log(self):
        return [line["message"] for line in self.call("/se/log", {"type": "browser"})]

    def close(self):
        try:
            self.call("", method="DELETE")
        finally:
            self.driver.terminate()
            self.driver.wait()
