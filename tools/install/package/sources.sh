#!/bin/bash
# sources.sh DIR VERSION: writes two archives of the newest commit to DIR. One has only Rolekey's source.
# The other one also has the source of all Go modules in vendor/, so it builds without a network.
# Nothing in them depends on the time or the place of the build.
set -euo pipefail
dir=$1 name=rolekey-$2
time=$("$(dirname "$0")/sourcetime.sh")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export LC_ALL=C

git -c tar.umask=022 archive --prefix="$name/" HEAD | gzip -9n >"$dir/$name.tar.gz"

tar -C "$work" -xf "$dir/$name.tar.gz"
(cd "$work/$name" && GOWORK=off ${GO:-go} mod vendor)
tar -C "$work" --format=gnu --sort=name --mtime="@$time" --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX,a-s \
	-cf - "$name" | gzip -9n >"$dir/$name-vendored.tar.gz"
