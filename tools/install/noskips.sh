#!/bin/bash
# Copies the output of testsum, but counts skipped tests as failed. It ends with the line
# "N passed, N failed", and fails unless all have passed.
passed=0 failed=1 # if testsum gives no sum
while IFS= read -r line; do
	if [[ $line =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed,\ ([0-9]+)\ skipped$ ]]; then
		passed=${BASH_REMATCH[1]} failed=$((BASH_REMATCH[2] + BASH_REMATCH[3]))
	else
		printf '%s\n' "$line"
	fi
done
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
