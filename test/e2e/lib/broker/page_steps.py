# SPDX-License-Identifier: Apache-2.0
"""The fixtures and steps of the tests that use the console's page in Chromium.

With REEVE_SCREENSHOTS=FOLDER these tests leave pictures there.
"""
import contextlib
import os
import pathlib

import browser
import harness
import pytest
from harness import free_port
from logins import PLAIN
from scene import staged
from streams_member import PATIENT

EVIL = "<img src=x onerror=document.title='evil'>"
ENTER, ESCAPE = "\ue007", "\ue00c"
LOGINS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS;User:admin", "sasl.enabled.mechanisms": "PLAIN",
    "listener.security.protocol.map":
        "PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "listener.name.login.plain.sasl.jaas.config": PLAIN + 'user_admin="secret" user_ann="secret";'}


def add_listener(cluster):
    for node in cluster.nodes:
        node.properties["listeners"] += f",LOGIN://127.0.0.1:{free_port()}"


@pytest.fixture(scope="module")
def page(tmp_path_factory):
    if why := browser.missing():
        harness.lacking(why)
    with contextlib.closing(browser.Browser(tmp_path_factory.mktemp("profile"))) as made:
        yield made


@pytest.fixture(scope="module")
def shared(page, tmp_path_factory):
    with staged(page, tmp_path_factory.mktemp("page"), ["broker,controller", "broker"],
                {**LOGINS, **PATIENT}, add_listener) as made:
        log_in(page, "admin")
        yield made


@pytest.fixture
def scene(shared, page):
    page.resize(1200, 800)
    page.log()
    page.open(shared.url)
    see(page, "admin", "#who")
    yield shared
    # The browser also logs each refusal of the API.
    errors = [line for line in page.log() if "Failed to load resource" not in line]
    assert not errors, errors
    assert page.run("return document.querySelector('img, body script')") is None


def log_in(page, user):
    page.wait("!!document.querySelector('.login')")
    fill(page, user=user, password="secret")
    page.press("Log in", "main")
    see(page, f"{user} · log out", "#who")


def fill(page, **fields):
    for name, value in fields.items():
        page.run("""
            const e = [...document.querySelectorAll(`[name=${arguments[0]}]:enabled`)].at(-1);
            e.value = arguments[1];
            for (const k of ["input", "change"]) e.dispatchEvent(new Event(k, {bubbles: true}));
            """, name, value)


def text_of(page, within):
    return page.run("return document.querySelector(arguments[0])?.innerText ?? ''", within)


def see(page, text, within="main"):
    harness.poll_until(lambda: text in text_of(page, within), 30,
                       lambda: f"{text!r} in {within} of\n{text_of(page, 'body')[:3000]}")


def go(page, address):
    page.call("/execute/async", {"args": [address], "script": """
        if (location.hash === arguments[0]) arguments[1]();
        addEventListener("hashchange", () => arguments[1](), {once: true});
        location.hash = arguments[0];"""})


def column(page, n):
    return page.run(f"return [...document.querySelectorAll('main td:nth-child({n})')]"
                    ".map((e) => e.textContent)")


def look(page, name):
    """No view is wider than its window."""
    if folder := os.environ.get("REEVE_SCREENSHOTS"):
        pathlib.Path(folder, f"{name}.png").write_bytes(page.screenshot())
    assert page.run("return document.documentElement.scrollWidth <= innerWidth"), name
