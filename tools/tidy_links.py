# SPDX-License-Identifier: Apache-2.0
"""Checks references to the project's own pages: the file and the heading must exist.

There are two forms: `[text](page.md#heading)` in Markdown, relative to the page, and
`docs/page.md#heading` anywhere else, relative to the top of the repository.

The index of the manual must link to each page. The decisions have an index of their own."""
import glob
import os
import re
from collections.abc import Iterator

MARKDOWN = re.compile(r"\]\(([^)\s]+)\)")
PLAIN = re.compile(r"(?<![\w/.-])(docs/[\w/.-]+\.md(?:#[\w-]+)?)")
HEADING = re.compile(r"#+ +(.+)")
INDEX = "docs/README.md"
DECISIONS = "docs/decisions/README.md"


def anchors(text: str) -> set[str]:
    """The anchors that GitHub generates for the headings of a page."""
    found: set[str] = set()
    in_code = False
    for line in text.split("\n"):
        if line.startswith("```"):
            in_code = not in_code
        match = HEADING.match(line)
        if match and not in_code:
            words = re.sub(r"[^\w\- ]", "", match.group(1).lower())
            found.add(words.strip().replace(" ", "-"))
    return found


def references(path: str, text: str) -> Iterator[tuple[int, str]]:
    """Line and target of each reference in a file. Targets are relative to the repository."""
    folder = os.path.dirname(path)
    for number, line in enumerate(text.split("\n"), 1):
        if path.endswith(".md"):
            for target in MARKDOWN.findall(line):
                if "://" in target or target.startswith("mailto:"):
                    continue
                page, _, heading = target.partition("#")
                page = os.path.normpath(os.path.join(folder, page)) if page else path
                yield number, page + ("#" + heading if heading else "")
        else:
            for target in PLAIN.findall(line):
                yield number, target


def index_of(page: str) -> str:
    """The index that has to list a page of the manual."""
    is_decision = page != DECISIONS and os.path.dirname(page) == os.path.dirname(DECISIONS)
    return DECISIONS if is_decision else INDEX


class Links:
    """Checks references, and reads each page once."""

    def __init__(self, top: str) -> None:
        self.top = top
        self.pages: dict[str, set[str] | None] = {}

    def _anchors(self, page: str) -> set[str] | None:
        if page not in self.pages:
            full = os.path.join(self.top, page)
            self.pages[page] = None
            if os.path.isfile(full) and page.endswith(".md"):
                with open(full, encoding="utf-8") as file:
                    self.pages[page] = anchors(file.read())
            elif os.path.exists(full):
                self.pages[page] = set()
        return self.pages[page]

    def _unlisted(self, index: str, text: str) -> list[str]:
        listed = {index} | {target.partition("#")[0] for _, target in references(index, text)}
        pages = glob.glob("docs/**/*.md", root_dir=self.top, recursive=True)
        return sorted(page for page in pages if index_of(page) == index and page not in listed)

    def broken(self, path: str, text: str) -> Iterator[tuple[int, str]]:
        """Line and message for each broken reference in the file, or missing one in an index."""
        if path in (INDEX, DECISIONS):
            for page in self._unlisted(path, text):
                yield 1, f"{page} is not listed"
        for number, target in references(path, text):
            page, _, heading = target.partition("#")
            known = self._anchors(page)
            if known is None:
                yield number, f"{page} does not exist"
            elif heading and heading not in known:
                yield number, f"{page} has no heading #{heading}"
