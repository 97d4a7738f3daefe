#!/bin/bash
# sign.sh DIR KEY: writes DIR/SHA256SUMS with the checksums of all files in DIR, and signs it with the
# SSH key in the file KEY. If KEY is empty, it says that the release is unsigned.
set -euo pipefail
dir=$1 key=$2
export LC_ALL=C

# ssh-keygen would ask before it overwrites a signature.
rm -f "$dir"/SHA256SUMS{,.sig}
(cd "$dir" && sha256sum -- * >SHA256SUMS)

if [ -z "$key" ]; then
	echo "The release in $dir is unsigned. To sign it, run: make release SIGNING_KEY=FILE" >&2
	exit
fi

# Because of the namespace, a signature that this key has made for another purpose is not accepted as
# that of a release. docs/install.rst has the same name.
if ! ssh-keygen -q -Y sign -f "$key" -n rolekey-release "$dir/SHA256SUMS"; then
	echo "Signing failed, so the release in $dir is unsigned." >&2
	exit 1
fi
echo "$dir/SHA256SUMS.sig"
