#!/bin/bash
# release.sh DIR VERSION PROGRAM...: adds to the packages in DIR the source archive, the list of the
# modules in these programs, and the checksums of all.
set -euo pipefail
dir=$1 version=$2
shift 2
export LC_ALL=C

git -c tar.umask=022 archive --prefix="rolekey-$version/" HEAD | gzip -9n >"$dir/rolekey-$version.tar.gz"
${GO:-go} version -m "$@" | awk '/^[^\t]/ { print "std", $2 } $1 == "dep" { print $2, $3, $4 }' | sort -u >"$dir/modules.txt"
cd "$dir"
sha256sum -- * >SHA256SUMS
