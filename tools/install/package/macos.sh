#!/bin/bash
# macos.sh WORK ARCH VERSION DIR COMMAND...: makes the archive of the client for macOS in DIR, of the
# program WORK/rolekey and a link for each command, and prints its path.
# Nothing in it depends on the time or the place of the build.
set -euo pipefail
work=$1 arch=$2 version=$3 out=$4
shift 4
here=$(dirname "$0") stage=$work/rolekey-client
archive=$out/rolekey-client-$version-macos-$arch.tar.gz
time=$("$here/sourcetime.sh")

rm -rf "$stage"
mkdir -p "$stage/bin" "$out"
cp "$work/rolekey" "$stage/bin/"
for name; do ln -s rolekey "$stage/bin/$name"; done
cp LICENSE "$stage/"
GOOS=darwin GOARCH=$arch "$here/copyright.sh" >"$stage/copyright"
tar -C "$work" --format=ustar --sort=name --mtime="@$time" --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX,a-s \
	-cf - rolekey-client | gzip -9n >"$archive"
rm -r "$stage"
echo "$archive"
