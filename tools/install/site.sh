#!/bin/bash
# site.sh [--strict] SPHINX CACHE DIR: puts the manual as HTML into DIR. With --strict, a warning such
# as a broken link is an error. Sphinx runs only if CACHE has no site of the same sources.
set -euo pipefail
strict=
if [ "$1" = --strict ]; then strict=yes && shift; fi
sphinx=$1 cache=$2 dir=$3

if ! program=$(command -v "$sphinx"); then
	echo "The HTML manual needs sphinx-build. Install python3-sphinx, or add SPHINX= to build a package without it." >&2
	exit 1
fi
mkdir -p "$cache"
work=$(mktemp -d "$(realpath "$cache")/work.XXXXXX")
trap 'rm -rf "$work"' EXIT
tools/install/pages.sh "$work/pages"
cp -r docs/conf.py docs/_site internal/buildinfo/VERSION "$work/pages/"

key=$({ "$program" --version; cat "$0"; cd "$work/pages"; find . -type f -exec sha256sum {} + | LC_ALL=C sort; } | sha256sum)
site=$cache/${key%% *}
if [ ! -d "$site" ]; then
	mkdir "$work/site"
	LC_ALL=C.UTF-8 PYTHONHASHSEED=0 "$program" -q --no-color -b html -d "$work/doctrees" "$work/pages" "$work/site/html" 2>"$work/log" ||
		{ cat "$work/log" >&2; exit 1; }
	log=$(<"$work/log")
	printf %s "${log//"$work/pages/"/}${log:+$'\n'}" >"$work/site/warnings"
	rm -rf "$work/site/html"/{.buildinfo,objects.inv,_sources}
	# The scripts and styles are Sphinx's and its theme's, so their licences go with them.
	for file in /usr/share/doc/python3-{sphinx,alabaster}/copyright /usr/share/licenses/python3-sphinx{,-theme-alabaster}/LICENSE*; do
		[ ! -f "$file" ] || cat "$file" >>"$work/site/html/_static/notices.txt"
	done
	# Another build may have finished the same site meanwhile.
	mv -T "$work/site" "$site" 2>/dev/null || [ -d "$site" ]
fi
touch "$site"
find "$cache" -mindepth 1 -maxdepth 1 -name "$(printf '[0-9a-f]%.0s' {1..64})" -mtime +7 -exec rm -rf {} +

rm -rf "$dir"
mkdir -p "$dir"
cp -rL "$site/html/." "$dir"
chmod -R u=rwX,go=rX "$dir"
if [ -s "$site/warnings" ]; then
	[ -z "$strict" ] || { cat "$site/warnings" >&2; exit 1; }
	echo "The manual has warnings. To see them: make docs" >&2
fi
