#!/bin/bash
# place.sh STAGE DESTDIR PREFIX SYSCONFDIR: installs the files below STAGE, each by a rename,
# so that sshd finds a whole program at any time. It replaces no files of other programs, and
# no configuration.
set -euo pipefail
stage=$1 dest=$2 prefix=$3 etc=$4
. "$(dirname "$0")/common.sh"
. "$(dirname "$0")/checkupgrade.sh"
. "$(dirname "$0")/ports.sh"
. "$(dirname "$0")/selinux.sh"

if [ -e "$dest/usr/share/rolekey/gnt-node.bash" ]; then # only a package has it
	echo "The package rolekey is installed. Upgrade that, or remove it first. Nothing was installed." >&2
	exit 1
fi
for name in rolekey noded masterd; do
	if foreign "$prefix/sbin/$name"; then
		echo "$dest$prefix/sbin/$name is not Rolekey's. Nothing was installed. Choose another folder: make install PREFIX=/opt/rolekey" >&2
		exit 1
	fi
done
if [ "$dest/" -ef / ]; then check_upgrade "$prefix/sbin" /usr/sbin /usr/local/sbin; fi

# Programs of others, also where Rolekey's would come first in the PATH.
taken=() others=()
for name in gnt-cluster gnt-node gnt-job; do
	for dir in "$prefix"/sbin /usr/{,local/}{s,}bin; do
		if foreign "$dir/$name"; then
			taken+=("$name") others+=("$dest$dir/$name")
			break
		fi
	done
done

upgrade=
if [ -e "$dest$prefix/sbin/noded" ]; then upgrade=yes; fi

placed=()
# place FILE PATH: PATH is where it belongs.
place() {
	[ -d "$dest${2%/*}" ] || install -d "$dest${2%/*}"
	cp -P --preserve=mode "$stage$1" "$dest$2.new"
	mv -fT "$dest$2.new" "$dest$2"
	[[ $2 == "$etc"/* ]] || placed+=("$2")
}

# In reverse order the program comes before the links to it.
while IFS= read -r file; do
	name=${file##*/}
	name=${name#_} name=${name%.*}
	if [[ $file == "$etc"/* && -e $dest$file ]]; then
		continue
	elif [[ " ${taken[*]-} " != *" $name "* ]]; then
		if foreign "$file"; then others+=("$dest$file"); else place "$file" "$file"; fi
	elif [[ $file == */man8/* ]]; then
		place "$file" "${file%/*}/rolekey-${name#gnt-}.8"
	fi
done <<<"$(cd "$stage" && find . ! -type d -printf '/%P\n' | LC_ALL=C sort -r)"

# Remove what an earlier release had and this one has not.
new=$(printf '%s\n' "${placed[@]}" | LC_ALL=C sort)
if [ -e "$list" ]; then
	LC_ALL=C comm -23 "$list" - <<<"$new" | while IFS= read -r file; do
		foreign "$file" || rm -f "$dest$file"
	done
fi
install -d "$(dirname "$list")"
echo "$new" >"$list"

[ -n "$upgrade" ] || avoid_ganeti_ports "$dest" "$dest$etc/rolekey"
if [ -z "$dest" ] && uses_selinux; then
	restorecon "${placed[@]}"
	load_selinux_module "$prefix"
fi

if [ ${#others[@]} -gt 0 ]; then
	printf '\nThese files are not Rolekey'\''s, and stay as they are:\n'
	printf '  %s\n' "${others[@]}"
	echo 'Use "rolekey cluster", "rolekey node" and "rolekey job" where the docs say gnt-cluster, gnt-node and gnt-job.'
fi
