# SPDX-License-Identifier: Apache-2.0
"""The images "reeve" and "reeve-broker", built from their Dockerfiles with buildah, as root.

No registry takes part: debootstrap makes the base image. The files of an image stay in the cache
until a source changes, and containers.py runs them.

    REEVE_E2E_PACKAGES=build/deb    compile nothing, and use these packages of Debian 12
    REEVE_E2E_IMAGES=kept           use the images in the cache, even if a source has changed
"""
import fcntl
import functools
import hashlib
import json
import os
import pathlib
import shutil
import subprocess

import harness
import kafka_env
import netns

REPO = pathlib.Path(harness.REPO)
STORE = kafka_env.cache_dir().resolve() / "images"
BASE = "debian:bookworm-slim"
DOCKERFILES = {"reeve": "packaging/Dockerfile", "reeve-broker": "packaging/broker/Dockerfile"}
BUILD_TIMEOUT_S = 3600


def why_not():
    """Returns why images cannot be built and run here, or None."""
    missing = [program for program in ("buildah", "debootstrap") if not shutil.which(program)]
    return netns.why_not() or (f"{missing[0]} is not installed" if missing else None)


def run(*command):
    done = subprocess.run(command, cwd=REPO, text=True, capture_output=True, check=False,
                          timeout=BUILD_TIMEOUT_S)
    assert done.returncode == 0, done.stdout[-4000:] + done.stderr[-4000:]
    return done.stdout.strip()


def buildah(*words):
    return run("buildah", "--root", STORE / "store", "--runroot", STORE / "run",
               "--storage-driver", "vfs", *words)


def make_base():
    if BASE in buildah("images", "--format", "{{.Name}}:{{.Tag}}"):
        return
    container = buildah("from", "scratch")
    root = pathlib.Path(buildah("mount", container))
    run("unshare", "--mount", "debootstrap", "--variant=minbase", "bookworm", root)
    for package in root.glob("var/cache/apt/archives/*.deb"):
        package.unlink()
    buildah("config", "--env", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
            container)
    buildah("commit", "--rm", container, BASE)


def build(name, context, folder, *options):
    """Puts the files of the image into folder/root, and its settings into folder/image.json."""
    buildah("build", "--pull-never", "--isolation=chroot", "--network=host", "-t",
            name, "-f", context / DOCKERFILES[name], *options, context)
    container = buildah("from", "--pull-never", name)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    run("cp", "-al", buildah("mount", container), folder / "root")
    (folder / "image.json").write_text(buildah("inspect", "--type=image", name))
    buildah("rm", container)
    buildah("rmi", name)


def build_both(packages):
    make_base()
    context, compiled = STORE / "context", STORE / "compiled"
    if not packages:
        build("reeve", REPO, compiled, "--target=build", "--build-arg",
              "COMMIT=" + run("tools/commit"))
        packages = compiled.glob("root/packages/*.deb")
    shutil.rmtree(context, ignore_errors=True)
    shutil.copytree(REPO / "packaging", context / "packaging")
    shutil.copy(REPO / ".dockerignore", context)
    run("install", "-D", "-t", context / "build/dist", *packages)
    for name in DOCKERFILES:
        build(name, context, STORE / name, "--build-arg", "PACKAGES=build/dist")
    run("rm", "-rf", context, compiled)


def digest_of(files):
    digest = hashlib.sha256()
    for file in filter(pathlib.Path.is_file, files):
        digest.update(file.name.encode() + file.read_bytes())
    return digest.hexdigest()


@functools.cache
def renew():
    folder = os.environ.get("REEVE_E2E_PACKAGES")
    packages = sorted((REPO / folder).glob("*.deb")) if folder else []
    assert packages or not folder, f"{folder} has no packages"
    sources = run("git", "ls-files", "-co", "--exclude-standard", "--",
                  *(["packaging"] if packages else [":!test", ":!docs"]))
    digest = digest_of([*packages, *(REPO / name for name in sources.splitlines())])
    stamp = STORE / "digest"
    STORE.mkdir(parents=True, exist_ok=True)
    with open(STORE / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not stamp.exists() or stamp.read_text() != digest:
            stamp.unlink(missing_ok=True)
            build_both(packages)
            stamp.write_text(digest)


class Image:
    def __init__(self, name):
        if os.environ.get("REEVE_E2E_IMAGES") != "kept":
            renew()
        config = json.loads((STORE / name / "image.json").read_text())["OCIv1"]["config"]
        self.root = STORE / name / "root"
        self.user, self.folder = config["User"], config.get("WorkingDir") or "/"
        self.variables = dict(entry.split("=", 1) for entry in config["Env"])
        self.entrypoint, self.command = config.get("Entrypoint") or [], config.get("Cmd") or []
        self.volumes = list(config["Volumes"])
