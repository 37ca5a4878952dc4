# SPDX-License-Identifier: Apache-2.0
"""Reads the table of docs/internals/folders.md for tools/tidy and tools/purity."""
import os
import re
from typing import NamedTuple

PAGE = "docs/internals/folders.md"


class Folder(NamedTuple):
    path: str
    line: int
    includes: list[str]
    pure: str

    @property
    def name(self) -> str:
        """How an #include spells the folder."""
        return re.sub(r"^(src|include)/", "", self.path)


def read_folders(top: str) -> list[Folder]:
    """The rows of the table, lowest first."""
    folders = []
    with open(os.path.join(top, PAGE), encoding="utf-8") as file:
        for number, line in enumerate(file, 1):
            if line.startswith("| `"):
                cells = [cell.strip() for cell in line.split("|")[1:-1]]
                if len(cells) != 5 or not re.fullmatch(r"no|yes(, except .*)?", cells[4]):
                    raise SystemExit(f"{PAGE}:{number}: want five columns, the last yes or no")
                folders.append(Folder(cells[0].strip("`"), number, cells[3].split(), cells[4]))
    return folders
