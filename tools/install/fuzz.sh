#!/bin/bash
# Runs every fuzz target of the module, one after the other, for the given
# time each, and then the property tests with RAPID_CHECKS random cases each.
# Ends with a line: N passed, N failed.
set -euo pipefail

fuzztime=${1:?usage: fuzz.sh FUZZTIME}
passed=0 failed=0

# find_packages PATTERN prints the packages whose tests match it; compiling all others would be waste.
find_packages() {
	grep -rlE --include='*_test.go' --exclude-dir=.cache "$1" . | xargs -r -d '\n' -n 1 dirname | sort -u
}

run_tests() {
	if "$@"; then passed=$((passed + 1)); else failed=$((failed + 1)); fi
}

for dir in $(find_packages '^func Fuzz[A-Z]'); do
	for target in $(sed -nE 's/^func (Fuzz[A-Za-z0-9_]+)\(.*/\1/p' "$dir"/*_test.go | sort); do
		echo "== $dir $target"
		run_tests go test -buildvcs=false -run '^$' -fuzz "^$target\$" -fuzztime "$fuzztime" -fuzzminimizetime 100x "$dir"
	done
done

if [ $((passed + failed)) = 0 ]; then
	echo "no fuzz target found"
	failed=1
fi

for dir in $(find_packages '"pgregory.net/rapid"'); do
	tests=$(grep -l '"pgregory.net/rapid"' "$dir"/*_test.go | xargs sed -nE 's/^func (Test[A-Za-z0-9_]+)\(.*/\1/p' | paste -sd '|')
	echo "== $dir property tests"
	run_tests env RAPID_SEED=0 RAPID_CHECKS="${RAPID_CHECKS:-200}" go test -buildvcs=false -count=1 -timeout 1h -run "^($tests)\$" "$dir"
done
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
