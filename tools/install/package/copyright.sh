#!/bin/bash
# Prints the licence of Rolekey, and those of all modules that are part of the program.
set -euo pipefail
GO=${GO:-go}

cat <<'END'
Rolekey is copyright of its authors, and free software under the Apache License 2.0. Debian has
that licence in /usr/share/common-licenses/Apache-2.0.

Where the HTML manual is included, its scripts and styles come from Sphinx (BSD-2-Clause) and from
the theme Alabaster (BSD-3-Clause). Their notices are in html/_static.

The program contains Go's standard library and other people's modules. These are their licences.
END

licences() {
	printf 'Go\t%s\n' "$($GO env GOROOT)"
	$GO list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}{{"\t"}}{{or .Dir (print "vendor/" .Path)}}{{end}}{{end}}' ./tools/rolekey | LC_ALL=C sort -u
}

# Modules with the same text share it.
declare -A names=() texts=()
order=()
while IFS=$'\t' read -r name dir; do
	text=$(find "$dir" -maxdepth 1 -type f \( -iname 'licen[cs]e*' -o -iname 'copying*' -o -iname 'notice*' \) | LC_ALL=C sort |
		xargs -rd '\n' sed '/^ *Apache License$/,/END OF TERMS AND CONDITIONS/{
			/^ *Apache License$/!d
			s/.*/The Apache License 2.0/
		}')
	[ -n "$text" ] || { echo "$name has no licence" >&2; exit 1; }
	sum=$(sha256sum <<<"$text")
	[ -n "${texts[$sum]-}" ] || order+=("$sum")
	names[$sum]+="$name"$'\n' texts[$sum]=$text
done < <(licences)
for sum in "${order[@]}"; do
	printf '\n%s\n%s\n%s' "$(printf '=%.0s' {1..80})" "${names[$sum]}" "${texts[$sum]}"
done
echo
