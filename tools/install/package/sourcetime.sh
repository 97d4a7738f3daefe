#!/bin/bash
# Prints the time of this source in seconds since 1970: that of its commit, which `git archive` writes
# into a file. A copy that knows no commit has SOURCE_DATE_EPOCH, or else the time of its newest file.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

grep -xE '[0-9]+' internal/buildinfo/archivetime && exit
# Without the test, git would answer for a repository around the copy.
[ -e .git ] && command -v git >/dev/null && git log -1 --no-show-signature --format=%ct && exit
[ -n "${SOURCE_DATE_EPOCH-}" ] && echo "$SOURCE_DATE_EPOCH" && exit
# A build changes bin and .cache.
find . \( -path ./bin -o -path './.*' \) -prune -o -type f -printf '%Ts\n' | sort -n | tail -n 1
