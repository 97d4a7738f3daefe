#!/bin/bash
# checkmaintainer.sh fails unless the environment variable MAINTAINER holds a name and an address.
set -euo pipefail

# The value becomes one line of the package's control file and of its changelog.
form='^[^<>[:space:][:cntrl:]][^<>[:cntrl:]]* <[^<>@[:space:]]+@[^<>@[:space:]]+>$'
if ! [[ ${MAINTAINER-} =~ $form ]]; then
	echo "MAINTAINER must be a name and an address, such as 'Operations <ops@example.com>'" >&2
	exit 1
fi
