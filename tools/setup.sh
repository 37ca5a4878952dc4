#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Installs the Debian packages that are missing for building or testing. If none is missing, it ends
# within milliseconds and uses neither the network nor other privileges.
#
#   tools/setup.sh build            what `make` and `make run` need
#   tools/setup.sh test             the same, and what `make test` and `make bench` need
#   tools/setup.sh lib              what the client library alone needs
#   tools/setup.sh deb              what `make deb` needs
#   tools/setup.sh --check build    installs nothing; prints the missing packages and fails if there
#                                   are any
#
# On a system without dpkg it does nothing, and the compiler reports what is missing.
set -eu

lib='libdeflate-dev libssl-dev'
deb='debhelper python3'
build='libuv1-dev libssl-dev libkrb5-dev libdeflate-dev zlib1g-dev libsnappy-dev libstdc++-12-dev
    liburing-dev libedit-dev libjansson-dev liblz4-dev libzstd-dev libcurl4-openssl-dev'
test='python3 libcmocka-dev clang libclang-rt-14-dev lld clang-format python3-pytest
    python3-pytest-timeout python3-pytest-xdist python3-kazoo python3-pure-sasl
    krb5-kdc krb5-admin-server krb5-user libsasl2-modules-gssapi-mit python3-gssapi
    clang-tidy mypy shellcheck python3-pip python3-yaml
    python3-prometheus-client python3-cryptography openssl zookeeper libzookeeper-java
    libzookeeper-mt-dev
    libzookeeper-mt2 libcurator-client-java libcurator-framework-java libcurator-recipes-java
    libcurator-discovery-java kcat openjdk-17-jdk-headless chromium chromium-driver cmake spin'
# If the command exists, its package is not needed, because the program may come from elsewhere (a
# newer compiler, node's own npm). The form is command:package.
build_commands='cc:gcc cc:libc6-dev ar:binutils'
test_commands='git:git ip:iproute2 mkfs.ext4:e2fsprogs strace:strace npm:npm mvn:maven
    prometheus:prometheus promtool:prometheus'

check=no
if [ "${1:-}" = --check ]; then
    check=yes
    shift
fi
case "${1:-}" in
lib) packages=$lib commands=$build_commands ;;
build) packages=$build commands=$build_commands ;;
deb) packages="$build $deb" commands=$build_commands ;;
test) packages="$build $test" commands="$build_commands $test_commands" ;;
*)
    echo "usage: tools/setup.sh [--check] lib|build|deb|test" >&2
    exit 2
    ;;
esac
command -v dpkg-query >/dev/null || exit 0

# dpkg-query fails if one of the names is unknown, so only its output is used.
# shellcheck disable=SC2086
there=$(dpkg-query -W -f '${db:Status-Status}:${Package}\n' $packages 2>/dev/null || true)
missing=
for p in $packages; do
    case "
$there
" in
    *"
installed:$p
"*) ;;
    *) missing="$missing $p" ;;
    esac
done
for c in $commands; do
    command -v "${c%%:*}" >/dev/null || case "$missing " in
    *" ${c#*:} "*) ;;
    *) missing="$missing ${c#*:}" ;;
    esac
done
[ -n "$missing" ] || exit 0

if [ "$check" = yes ]; then
    echo "missing packages:$missing" >&2
    echo "install them with: tools/setup.sh $1" >&2
    exit 1
fi
sudo=
if [ "$(id -u)" -ne 0 ]; then
    if ! command -v sudo >/dev/null; then
        echo "not root and no sudo; as root do: apt-get install$missing" >&2
        exit 1
    fi
    sudo='sudo'
fi
echo "installing:$missing" >&2
work=$(mktemp -d)
log=$work/log
trap 'rm -rf "$work"' EXIT
apt() {
    $sudo env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300 \
        -o Acquire::Retries=3 "$@" >"$log" 2>&1 </dev/null || {
        tail -n 30 "$log" >&2
        echo "apt-get $1 failed (see above)" >&2
        return 1
    }
}
# The install may still succeed with the old package list.
apt update || true
# Installing Debian's prometheus would start a server that listens on all addresses. So only its two
# programs are taken out of the package. It is the last in the list.
case "$missing" in
*" prometheus")
    missing=${missing% prometheus}
    (cd "$work" && apt download prometheus)
    dpkg-deb -x "$work"/prometheus_*.deb "$work/files"
    $sudo install "$work/files/usr/bin/prometheus" "$work/files/usr/bin/promtool" /usr/local/bin
    ;;
esac
# shellcheck disable=SC2086
[ -z "$missing" ] || apt install -y --no-install-recommends $missing
