# SPDX-License-Identifier: Apache-2.0
"""What the build tells its user: missing libraries, and the commit of the sources."""
import shutil
import subprocess
from pathlib import Path

import harness

TOP = Path(harness.REPO)


def test_a_system_without_apt_learns_the_missing_libraries(tmp_path):
    for program in "cc", "ar":
        (tmp_path / program).symlink_to(f"/usr/bin/{program}")
    (tmp_path / "zstd.h").touch()

    def setup(flags):
        return subprocess.run([TOP / "tools/setup.sh", "build"], capture_output=True, text=True,
                              env={"PATH": str(tmp_path), "CFLAGS": flags}, check=False)

    assert setup("").returncode == 0
    done = setup(f"-nostdinc -I{tmp_path}")
    assert done.returncode == 1
    assert "libuv (uv.h)" in done.stderr and "zstd" not in done.stderr


def test_the_commit_of_a_checkout_and_of_its_archive(tmp_path):
    def sh(script):
        return subprocess.check_output(script, shell=True, cwd=tmp_path, text=True).strip()

    (tmp_path / "tools").mkdir()
    for name in ".gitattributes", "tools/commit":
        shutil.copy(TOP / name, tmp_path / name)
    # In an archive, git has already replaced the placeholder.
    sh("""sed -i "s/^commit=.*/commit='\\$Format:%H\\$'/" tools/commit""")
    assert sh("tools/commit") == "unknown"
    commit = sh("git init -q && git add . && git -c user.name=a -c user.email=a@example.org "
                "commit -qm first && git rev-parse --short=12 HEAD")
    assert sh("tools/commit") == commit
    assert sh("echo >>.gitattributes; tools/commit") == f"{commit}-dirty"
    assert sh("git archive --prefix=copy/ HEAD | tar -x; copy/tools/commit") == commit
