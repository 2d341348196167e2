#!/usr/bin/env bash
# Makes a minimal Debian, and runs the README's two commands there as an ordinary user with sudo.
# They run in the given order, in an unpacked archive of the last commit, whose folder has a space in
# its name. The script needs root and debootstrap.
#
#   sudo bash dev/cross/debian.sh trixie demo test
set -euo pipefail

if [ $# != 3 ]; then
    echo "error: give a suite of Debian and the two commands, such as: trixie demo test" >&2
    exit 1
fi
# In namespaces of its own, the script is process 1, and all mounts and processes end with it.
[ $$ = 1 ] || exec unshare --mount --pid --mount-proc --kill-child "$BASH" "$0" "$@"

checkout=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# Other users of the host cannot enter this folder, and so cannot reach the new system's sudo.
folder=$(mktemp -d /var/tmp/electionlab.XXXXXX)
system=$folder/system
trap 'exit 130' INT TERM  # process 1 ignores the signals that it does not handle
# This kill reaches only the processes in the script's own namespace.
trap 'kill -KILL -1 2>/dev/null || true
    umount -qlR "$system" || true
    rm -rf --one-file-system "$folder"' EXIT
umask 022
mkdir "$system"
mount --bind -o dev,exec,suid "$system" "$system"

echo "== making a minimal Debian $1"
debootstrap --variant=minbase --include=ca-certificates,sudo "$1" "$system" >"$folder/log" ||
    { tail "$folder/log" >&2 && exit 1; }
mount -t proc proc "$system/proc"
mount -t devpts devpts "$system/dev/pts"
mount -t tmpfs tmpfs "$system/dev/shm"
mount -t sysfs -o ro sysfs "$system/sys"

# The new system reaches the network as the host does.
cp /etc/hosts /etc/resolv.conf "$system/etc"
cp /etc/ssl/certs/ca-certificates.crt "$system/etc/host-certificates.crt"
printf '[global]\ncert = /etc/host-certificates.crt\n' >"$system/etc/pip.conf"

git -C "$checkout" archive --prefix "election lab/" -o "$system/srv/electionlab.tar" HEAD
chroot "$system" /usr/sbin/useradd --create-home --shell /bin/bash newcomer
echo 'newcomer ALL=(ALL) NOPASSWD: ALL' >"$system/etc/sudoers.d/newcomer"
chroot "$system" /usr/sbin/runuser --login newcomer -c "
    tar -xf /srv/electionlab.tar &&
    cd 'election lab' && bash dev/cross/readme_commands.sh $2 $3" </dev/null &
wait $!  # unlike a command in the foreground, this lets a signal end the script at once
