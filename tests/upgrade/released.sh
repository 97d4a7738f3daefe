#!/bin/bash
# released.sh VERSION writes the lists in testdata/VERSION: what that release has. The tests that
# compare with them run in the release's own source. It also freezes what a cluster of that release
# stores. For the latest release it writes tools/cli/optionsreleased.txt and testdata/all-levels.tar.gz.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
version=${1:?usage: released.sh VERSION}
commit=$(awk -v version="$version" '$1 == version { print $2 }' releases)
export CGO_ENABLED=0 GOFLAGS='-buildvcs=false -trimpath' # as the Makefile builds
src=$(mktemp -d)
trap 'rm -rf "$src"' EXIT
git -C ../.. archive "${commit:?$version is not in releases}" | tar -x -C "$src"
lists=$src/tests/upgrade/testdata/$version
rm -rf "$src/tests/upgrade"
mkdir -p "$lists"
cp releases release.go {released,commands,exits,rapi}_test.go "$src/tests/upgrade/"
cp "testdata/$version"/*.toml "$lists/"
mkdir -p "$src/tests/harness"
cp -r ../harness/{checkout,suite} "$src/tests/harness/"
make -C "$src" build
ROLEKEY_RELEASED=$version go -C "$src" test -vet=off -count=1 -run TestReleased ./tests/upgrade
cp "$lists"/* "testdata/$version/"

if [ "$(tail -n 1 releases)" = "$version $commit" ]; then
	cp ../../tools/cli/options_record_test.go "$src/tools/cli/"
	ROLEKEY_RECORD_OPTIONS=$src/options go -C "$src" test -vet=off -count=1 -run TestRecordOptions ./tools/cli
	echo "# Release $version. Written by tests/upgrade/released.sh." | cat - "$src/options" >../../tools/cli/optionsreleased.txt
fi

# What commands print and what daemons store is taken from clusters of that release.
ROLEKEY_RELEASED=$version go test -vet=off -count=1 -run 'TestRollingUpgrade|TestFreeze' .
