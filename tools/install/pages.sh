#!/bin/bash
# pages.sh DIR: copies the manual into DIR as an installation has it: the contents of docs/ at the
# top, beside the README, man/, examples/ and the implementation notes that users' pages link to. It
# adapts the links to that layout, and turns those to other files of the source into text. It runs
# at the top of the source.
set -euo pipefail
shopt -s globstar nullglob
dir=${1:?usage: pages.sh DIR}

# Releases have installed these files at the top.
loose='rolekey\.(rules\.yml|dashboard\.json|nft|ufw)'
# What else the top of the source has, as a pattern.
source_only=$(ls -A | grep -vxE 'docs|man|examples|LICENSE|.*\.rst' | grep -xE '[[:alnum:]._-]+' | sed 's/\./\\./g' | paste -sd '|')

# list_source_links PAGE prints a line for each link into the source: its target as written, and
# the path from the top.
list_source_links() {
	local links
	mapfile -t links < <(grep -oE '<[[:alnum:]./_-]+(#[^>]*)?>`_' "$1" | sed -E 's/<([^#>]*).*/\1/' | sort -u)
	[ ${#links[@]} -gt 0 ] || return 0
	realpath -ms --relative-to=. -- "${links[@]/#/$(dirname "$1")/}" |
		paste <(printf '%s\n' "${links[@]}") - | sed -nE "\,\t($source_only)(/|\$),p"
}

# The keys are the paths of the implementation notes and their pictures. Readers of the architecture
# have the source.
declare -A notes=()
for page in docs/*.rst; do
	[ "$page" != docs/architecture.rst ] || continue
	while read -r _ path; do
		[[ $path != */README.rst || ! -f $path ]] || for file in "$path" "${path%/*}"/*.svg; do notes[$file]=yes; done
	done < <(list_source_links "$page")
done

# adapt_links PAGE prints the page with the links for its new place.
adapt_links() {
	local up=${1//[^\/]/} top old new pad link path to_text=
	up=${up//\//../} # the way to the top of the source
	top=${up//./\\.}
	if [[ $1 == docs/* ]]; then old=$top new=${up#../} pad='   '; else old=${top}docs/ new=$up pad='     '; fi
	while read -r link path; do
		[ -n "${notes[$path]-}" ] || to_text+="s,\`([^\`<]+)<${link//./\\.}(#[^>]*)?>\`__?,\1(in the source: \`\`$path\`\`),g;"
	done < <(list_source_links "$1")
	# In a table, spaces make up for a shorter link, so that the columns stay in place.
	sed -zE "s,<${top}tools/[a-z/]+/($loose)>\`_,<$up\1>\`_,g
		$to_text" "$1" |
		sed -E "/^ *(=+ +=|\+-)/,/^\$/s,<$old([^ ]*) ,<$new\1 $pad,g
			s,(<|image:: |figure:: |^\.\. _[^:]+: )$old,\1$new,g"
}

for file in *.rst LICENSE docs/** man/*.rst examples/** "${!notes[@]}"; do
	[[ -f $file && $file != docs/conf.py && $file != docs/_* ]] || continue
	copy=$dir/${file#docs/}
	[ -d "${copy%/*}" ] || mkdir -p "${copy%/*}"
	if [[ $file == *.rst ]]; then adapt_links "$file" >"$copy"; else cp "$file" "$copy"; fi
done
for file in tools/{monitoring,install/firewall}/* examples/**; do
	[[ ! $file =~ /$loose$ ]] || cp "$file" "$dir/"
done
chmod -R u=rwX,go=rX "$dir"
