#!/bin/bash
# Installs the man pages SRC/NAME.SECTION.rst with their VERSION as troff below MANDIR. Without
# docutils it installs nothing, and says so.
set -euo pipefail

src=${1:?usage: manpages.sh SRC MANDIR VERSION} mandir=${2:?} version=${3:?}

pages=("$src"/*.[0-9].rst)
[ -e "${pages[0]}" ] || { echo "manpages: no pages in $src" >&2; exit 1; }
if ! rst2man=$(command -v rst2man || command -v rst2man.py); then
	echo "manpages: rst2man (python3-docutils) is missing: the man pages are installed only as text, in man/ of the documentation" >&2
	exit
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
for original in "${pages[@]}"; do
	name=$(basename "$original" .rst)
	page=$work/$name.rst dir=$mandir/man${name##*.}
	sed "/^:Manual group:/a :Version: $version" "$original" >"$page"
	install -d "$dir"
	"$rst2man" --halt=warning "$page" "$dir/$name"
	chmod 644 "$dir/$name"
done
