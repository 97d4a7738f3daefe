#!/bin/bash
# pages.sh DIR: copies the manual into DIR as an installation has it: the contents of docs/ at the
# top, beside the README, man/ and examples/. It adapts the links to that layout, and turns those to
# other files of the source into text. It runs at the top of the source.
set -euo pipefail
dir=${1:?usage: pages.sh DIR}

# Releases have installed these files at the top.
loose='rolekey\.(rules\.yml|dashboard\.json|nft|ufw)'
# What else the top of the source has, as a pattern.
source_only=$(ls -A | grep -vxE 'docs|man|examples|LICENSE|.*\.rst' | grep -xE '[[:alnum:]._-]+' | sed 's/\./\\./g' | paste -sd '|')

# adapt_links PAGE prints the page with the links for its new place.
adapt_links() {
	local up=${1//[^\/]/} top old new pad
	up=${up//\//../} # the way to the top of the source
	top=${up//./\\.}
	if [[ $1 == docs/* ]]; then old=$top new=${up#../} pad='   '; else old=${top}docs/ new=$up pad='     '; fi
	# In a table, spaces make up for a shorter link, so that the columns stay in place.
	sed -zE "s,<${top}tools/[a-z/]+/($loose)>\`_,<$up\1>\`_,g
		s,\`([^\`<]+)<$top(($source_only)(/[^>#]*)?)(#[^>]*)?>\`__?,\1(in the source: \`\`\2\`\`),g" "$1" |
		sed -E "/^ *(=+ +=|\+-)/,/^\$/s,<$old([^ ]*) ,<$new\1 $pad,g
			s,(<|image:: |figure:: |^\.\. _[^:]+: )$old,\1$new,g"
}

shopt -s globstar nullglob
for file in *.rst LICENSE docs/** man/*.rst examples/**; do
	[[ -f $file && $file != docs/conf.py && $file != docs/_* ]] || continue
	copy=$dir/${file#docs/}
	[ -d "${copy%/*}" ] || mkdir -p "${copy%/*}"
	if [[ $file == *.rst ]]; then adapt_links "$file" >"$copy"; else cp "$file" "$copy"; fi
done
for file in tools/{monitoring,install/firewall}/* examples/**; do
	[[ ! $file =~ /$loose$ ]] || cp "$file" "$dir/"
done
chmod -R u=rwX,go=rX "$dir"
