# Downloads what apt needs to upgrade a base system. DIR BASE SUITE MIRROR are its arguments. DIR
# appears when it is whole, and has upgrade.tar.
set -euo pipefail
dir=$1 base=$2 suite=$3 mirror=$4
root=$dir.new/root

rm -rf "$dir.new"
mkdir -p "$root"/{etc/apt,var/lib/apt/lists/partial,var/cache/apt/archives/partial}
echo "deb $mirror $suite main" >"$root/etc/apt/sources.list"
# This machine's apt brings its proxy and its keys, and nothing else.
options=(-q -o "Dir::Etc::SourceList=$root/etc/apt/sources.list" -o Dir::Etc::SourceParts=/dev/null
	-o Dir::Etc::Preferences=/dev/null -o Dir::Etc::PreferencesParts=/dev/null -o "Dir::State=$root/var/lib/apt"
	-o "Dir::State::status=$base/var/lib/dpkg/status" -o "Dir::Cache=$root/var/cache/apt" -o Debug::NoLocking=true)
apt-get "${options[@]}" update --error-on=any
apt-get "${options[@]}" dist-upgrade -y --download-only --no-install-recommends
(cd "$root" && tar -c -f ../upgrade.tar etc/apt/sources.list var/lib/apt/lists/*_* var/cache/apt/archives/*.deb)
rm -r "$root"
mv "$dir.new" "$dir"
