#!/bin/bash
# arrange.sh NAME deb|rpm STAGE: puts the files of `make install` where the package NAME has them.
# The packages rolekey and rolekey-client share no path with each other or with Ganeti.
set -euo pipefail
package=$1 format=$2 stage=$3 share=$3/usr/share
here=$(dirname "$0")
names=(cluster node job)

# arrange_node gives other names to what is named gnt-…, because Ganeti has files of these names.
# names.sh offers them under the old names, as alternatives. The place on Ansible's path of roles
# is that of rolekey-client.
arrange_node() {
	mkdir "$share/rolekey"
	mv "$share/ansible" "$share/rolekey/"
	mv "$stage"/etc/rolekey/*.toml "$share/rolekey/" # the templates for configuration.sh
	for name in "${names[@]}"; do
		rm "$stage/usr/sbin/gnt-$name"
		mv "$share/man/man8/gnt-$name.8" "$share/man/man8/rolekey-$name.8"
		mv "$share/bash-completion/completions/gnt-$name" "$share/rolekey/gnt-$name.bash"
		mv "$share/zsh/site-functions/_gnt-$name" "$share/rolekey/gnt-$name.zsh"
		mv "$share/fish/vendor_completions.d/gnt-$name.fish" "$share/rolekey/"
	done
	if [ "$format" = deb ]; then mv "$share/zsh/site-functions" "$share/zsh/vendor-completions"; fi
}

# arrange_client keeps the commands, their manuals and bash's completions, the role for Ansible, the
# examples and the licence.
arrange_client() {
	local all=$stage.all completions=bash-completion/completions
	mv "$stage" "$all"
	mkdir -p "$stage/usr/bin" "$share/man/man1" "$share/$completions" "$share/doc/$package"
	mv "$all/usr/sbin/rolekey" "$stage/usr/bin/"
	mv "$all/usr/share/ansible" "$share/"
	mv "$all"/usr/share/doc/rolekey/{LICENSE,CHANGELOG.rst,examples} "$share/doc/$package/"
	for name in "${names[@]}"; do
		ln -s rolekey "$stage/usr/bin/gnt-$name"
		mv "$all/usr/share/$completions/gnt-$name" "$share/$completions/gnt-$name.bash"
	done
	for name in rolekey "${names[@]/#/gnt-}"; do
		sed -E '/^\.TH /s/ "?8"? / 1 /' "$all/usr/share/man/man8/$name.8" >"$share/man/man1/$name.1"
	done
	rm -r "$all"
}

# print_overrides prints what lintian is to accept, with the reasons.
print_overrides() {
	echo "# One package serves all releases of Debian, so the program needs no library."
	echo "$package: statically-linked-binary"
	[ -d "$doc/html" ] || return 0
	echo "# The search index works only with the scripts of the Sphinx that wrote it, which"
	echo "# libjs-sphinxdoc of another release of Debian does not have."
	echo "$package: embedded-javascript-library please use sphinx *"
}

if [ ! -d "$share/man/man8" ]; then
	echo "A package needs its manuals. Install rst2man (python3-docutils), then try again." >&2
	exit 1
fi
if [ "$package" = rolekey ]; then arrange_node; else arrange_client; fi
find "$share/man" -type f -exec gzip -9n {} +

doc=$share/doc/$package
"$here/copyright.sh" >"$doc/copyright"
if [ "$format" = deb ]; then
	rm "$doc/LICENSE"
	printf '%s (%s) unstable; urgency=medium\n\n  * See CHANGELOG.rst.\n\n -- %s  %s\n' \
		"$package" "$VERSION" "$MAINTAINER" "$(LC_ALL=C date -uRd "@$SOURCE_DATE_EPOCH")" |
		gzip -9n >"$doc/changelog.gz"
	mkdir -p "$share/lintian/overrides"
	print_overrides >"$share/lintian/overrides/$package"
fi
