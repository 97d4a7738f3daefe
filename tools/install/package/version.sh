#!/bin/bash
# Prints the version of this source: that in internal/buildinfo/VERSION and, if it ends in "dev", the
# time of the source. dpkg and rpm sort these alike:
# 0.4.0~dev.20261226213000 < 0.4.0~rc1 < 0.4.0~rc1.dev.20270105090000 < 0.4.0 < 0.4.1~dev.20270112080000
# The hash of the commit is left out, because it would sort the commits of one second at random.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

version=$(<../../../internal/buildinfo/VERSION)
if [[ $version == *dev ]]; then
	seconds=$(./sourcetime.sh)
	version+=.$(date -ud "@$seconds" +%Y%m%d%H%M%S)
fi
echo "$version"
