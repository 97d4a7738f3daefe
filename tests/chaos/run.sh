#!/bin/bash
# run.sh SECONDS SEED ONLY is `make chaos`. Each argument may be empty. The runners share the time,
# unless ONLY names one of them.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
seconds=${1:-600} seed=$2 only=$3
runners=(TestVirtual TestMachines TestRemovalsVirtual TestRemovalsMachines TestRemovalsSystemd TestRemovalsPlanted TestScopesVirtual TestScopesMachines TestAudit)

fail() {
	echo "$1" >&2
	exit 2
}

pattern=$(IFS='|' && echo "^(${runners[*]})\$")
[[ $seconds =~ ^[1-9][0-9]*$ ]] || fail "SECONDS=$seconds: want a whole number above 0"
[[ $seed =~ ^([1-9][0-9]*)?$ ]] || fail "SEED=$seed: want a whole number above 0"
if [ -n "$only" ]; then
	[[ $only =~ $pattern ]] || fail "ONLY=$only: want one of ${runners[*]}"
	pattern=^$only\$
else
	seconds=$(((seconds + ${#runners[@]} - 1) / ${#runners[@]}))
fi
ROLEKEY_CHAOS_SECONDS=$seconds ROLEKEY_CHAOS_SEED=$seed exec ${GO:-go} test -count=1 -timeout 0 -v -run "$pattern"
