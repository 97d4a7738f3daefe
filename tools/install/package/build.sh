#!/bin/bash
# build.sh NAME deb|rpm WORK ARCH NFPM VERSION DIR: makes the package NAME in DIR, of the files below
# WORK/stage and the program WORK/ARCH/rolekey, and prints its path. The environment sets MAINTAINER.
# Nothing in it depends on the time or the place of the build.
set -euo pipefail
name=$1 format=$2 work=$3 nfpm=$5 out=$7
here=$(dirname "$0") stage=$work/root
ARCH=$4 VERSION=$6 SOURCE_DATE_EPOCH=$("$here/sourcetime.sh")
export ARCH VERSION SOURCE_DATE_EPOCH

# nfpm would change such a version, or make a package that cannot be installed.
form='^[0-9][0-9A-Za-z.+~]*$'
[ "$format" = rpm ] || form='^[0-9][0-9A-Za-z.+~]*(-[0-9A-Za-z.+~]+)?$'
if ! [[ $VERSION =~ $form ]]; then
	echo "VERSION=$VERSION: the version of a package begins with a digit, and has only letters, digits and . + ~" >&2
	exit 1
fi

"$here/checkmaintainer.sh"

if ! command -v "$nfpm" >/dev/null; then
	echo "NFPM=$nfpm: there is no such program. Install nfpm, or leave out NFPM to let make download it." >&2
	exit 1
fi

rm -rf "$stage" "$stage.all"
cp -r "$work/stage" "$stage"
cp "$work/$ARCH/rolekey" "$stage/usr/sbin/"
GOARCH=$ARCH "$here/arrange.sh" "$name" "$format" "$stage"

mkdir -p "$out" "$work/scripts"
for script in "$here/$format"/*; do
	parts=("$here/functions.sh" "$here/../selinux.sh")
	# These run before the new files are there.
	[[ $script != */pre?(inst) ]] || parts+=("$here/../common.sh" "$here/../checkupgrade.sh" "$here/existing.sh")
	[[ $script != */post?(inst) ]] || parts+=("$here/../ports.sh" "$here/configuration.sh")
	[[ $script != */@(post|postinst|preun|prerm) ]] || parts+=("$here/names.sh")
	cat "${parts[@]}" "$script" >"$work/scripts/${script##*/}"
done

{
	sed "s|: WORK/|: $work/|" "$here/common.yaml" "$here/$name.yaml"
	echo contents:
	# Of the folders, only those of its own belong to the package.
	(cd "$stage" && find . \( ! -type d -o -name "$name" -o -path '*/rolekey*/*' \) -printf '%y %P\n' | LC_ALL=C sort -k 2) | while read -r kind file; do
		entry="dst: \"/$file\""
		case $kind/$file in
		d/*) entry+=", type: dir" ;;
		l/*) entry+=", type: symlink, src: \"$(readlink "$stage/$file")\"" ;;
		f/etc/*) entry+=", type: config|noreplace, src: \"$stage/$file\"" ;;
		*) entry+=", src: \"$stage/$file\"" ;;
		esac
		echo "- {$entry}"
	done
	# The scripts create these. Unless the package owns them, rpm deletes them in an upgrade from 0.3.0.
	if [ "$name.$format" = rolekey.rpm ]; then printf -- '- {dst: /etc/rolekey/%s.toml, type: ghost}\n' masterd noded; fi
} >"$work/nfpm.yaml"

case $format-$ARCH in
deb-*) package=$out/${name}_${VERSION}_$ARCH.deb ;;
rpm-amd64) package=$out/$name-$VERSION.x86_64.rpm ;;
rpm-arm64) package=$out/$name-$VERSION.aarch64.rpm ;;
rpm-*) package=$out/$name-$VERSION.$ARCH.rpm ;;
esac
chmod -R u=rwX,go=rX "$stage"
find "$stage" -exec touch -hd "@$SOURCE_DATE_EPOCH" {} +
"$nfpm" package --config "$work/nfpm.yaml" --packager "$format" --target "$package" >&2
rm -r "$stage" "$work/scripts" "$work/nfpm.yaml"
echo "$package"
