#!/bin/bash
# modules.sh PROGRAM...: prints the version of Go and the modules that these programs were built with.
set -euo pipefail
export LC_ALL=C

${GO:-go} version -m "$@" | awk '/^[^\t]/ { print "std", $2 } $1 == "dep" { print $2, $3, $4 }' | sort -u
