#!/bin/bash
# Compares the exported Go API of every importable package with that of each release in
# tests/upgrade/releases, and fails if code that uses it would no longer compile.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

apidiff=${1:?usage: apidiff.sh PROGRAM}
apidiff=$(realpath "$apidiff")
export CGO_ENABLED=0 GOFLAGS='-buildvcs=false -trimpath' # as the Makefile builds
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# compare runs apidiff without its remarks on what is not exported.
compare() { "$apidiff" -m "$@" 2> >(grep -v '^Ignoring internal package' >&2 || true); }

# move_packages FOLDER gives the internal packages of a release the paths that they have in this tree.
# Other modules cannot name their types, so a move breaks no code, but apidiff would report it.
move_packages() {
	local from to
	while read -r from to; do
		[ -d "$1/$from" ] || continue
		mkdir -p "$1/${to%/*}"
		mv "$1/$from" "$1/$to"
		grep -rlZ --include='*.go' "\"rolekey/$from[\"/]" "$1" | xargs -0 sed -i -E "s,\"rolekey/$from([\"/]),\"rolekey/$to\1,"
	done <tests/upgrade/moved
}

# record_api COMMIT FILE writes the API of a commit to a file, unless it is there.
record_api() {
	[ ! -s "$2" ] || return 0
	mkdir -p "$work/$1" "${2%/*}"
	git archive "$1" | tar -x -C "$work/$1"
	move_packages "$work/$1"
	(cd "$work/$1" && compare -w "$2.$$" rolekey)
	mv "$2.$$" "$2"
}

# drop_accepted VERSION leaves out a feature level that has risen, and the lines in that release's
# file api-changes.
drop_accepted() {
	local line accepted=tests/upgrade/testdata/$1/api-changes
	local level='^- \./cluster\.FeatureLevel: value changed from ([0-9]+) to ([0-9]+)$'
	while IFS= read -r line; do
		if [[ $line =~ $level ]] && ((BASH_REMATCH[2] > BASH_REMATCH[1])); then continue; fi
		grep -sqxF -e "$line" "$accepted" || printf '%s\n' "$line"
	done
}

while read -r version commit; do
	git cat-file -e "$commit^{commit}" 2>/dev/null && continue
	echo "cannot compare the API with $version: commit $commit is not in this checkout's history" >&2
	echo "Use a full git clone. In a shallow one, run: git fetch --unshallow" >&2
	exit 1
done <tests/upgrade/releases

go build ./... # apidiff says nothing of packages that do not compile
compare -w "$work/api" rolekey
code=0
while read -r version commit; do
	api=${XDG_CACHE_HOME:-$HOME/.cache}/rolekey/releases/$commit/api-$({ go version; echo "$1"; cat tests/upgrade/moved; } | cksum | cut -d' ' -f1)
	record_api "$commit" "$api"
	broken=$(compare -incompatible "$api" "$work/api" | drop_accepted "$version")
	if [ -n "$broken" ]; then
		printf 'not compatible with %s:\n%s\n' "$version" "$broken"
		code=1
	fi
done <tests/upgrade/releases
exit "$code"
