# SPDX-License-Identifier: Apache-2.0
#
# Creates fresh Debian systems in the current directory, and runs commands in them. A script that
# sources this sets `repository` and `suite`, and `arch` for another processor than the machine's.
PATH=$PATH:/usr/sbin
skip() { echo "skipped: $*" && exit 77; }
[ "$(id -u)" = 0 ] || skip "needs root"
command -v debootstrap >/dev/null || skip "needs the package debootstrap"
command -v systemd-nspawn >/dev/null || skip "needs the package systemd-container"
command -v micromamba >/dev/null || skip "needs micromamba"
unshare --mount --net --pid --fork true || skip "cannot create namespaces"
git -C "$repository" rev-parse HEAD || skip "needs a git checkout"

install='apt-get install -y -qq --no-install-recommends >/dev/null'
sources="cd '/my sources'; PATH=/toolchain/bin:\$PATH"

fresh() { rm -rf --one-file-system "$1" && cp -a base "$1"; }
# By default /tmp is a small tmpfs, and the filter of systemd-nspawn 252 hides Landlock.
within() {
    SYSTEMD_NSPAWN_TMPFS_TMP=0 systemd-nspawn -q --register=no --keep-unit --console=pipe \
        --machine="leat-$suite" --hostname=localhost --link-journal=no \
        --system-call-filter='landlock_create_ruleset landlock_add_rule landlock_restrict_self' \
        -D "$@" </dev/null
}
online() { within "$1" --as-pid2 -E DEBIAN_FRONTEND=noninteractive bash -ec "$2"; }
offline() { within "$1" --as-pid2 --private-network -u "$2" bash -ec "$3"; }
# Prints the end of a command's output, or all but the progress lines if it fails.
briefly() {
    "$@" >last.log 2>&1 || { grep -vE '^\[[0-9]+/| Start +[0-9]+:| Passed ' last.log; exit 1; }
    grep -E 'tests passed|\(Skipped\)' last.log || tail -n 2 last.log
}

stage_base() {
    [ ! -d base ] || return 0
    # In its own namespace, an interrupted debootstrap leaves nothing mounted.
    briefly unshare --mount debootstrap --variant=minbase ${arch:+--arch=$arch} $suite base \
        ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"}
    echo 127.0.0.1 localhost >base/etc/hosts # debootstrap creates none
    echo localhost >base/etc/hostname
    echo force-unsafe-io >base/etc/dpkg/dpkg.cfg.d/no-sync
    online base 'apt-get update -qq'
}

# Creates the system `build`, with the sources, git, make and micromamba.
clone() {
    fresh build
    git clone -q --no-hardlinks "$repository" 'build/my sources'
    online build "$install git make"
    # micromamba may need this machine's certificates to reach its mirror.
    install -D /etc/ssl/certs/ca-certificates.crt build/etc/ssl/certs/ca-certificates.crt
    cp "$(command -v micromamba)" build/usr/local/bin/
}
