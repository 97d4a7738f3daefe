#!/bin/bash
# Downloads this system's own packages of OpenSSH into .cache/openssh, unless they are there, and
# prints the path of that sshd. It works for any user, and installs nothing.
#
# bin/sshd is a script that runs sshd with the libraries and helpers that were unpacked beside it.
# tools/ has such scripts for the other programs that a test cluster needs and the machine lacks.
set -euo pipefail
shopt -s nullglob

here=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cache=$(realpath -m "$here/.cache/openssh") # checkouts may share it by a link
download=$cache/download

fail() {
	echo "$*" >&2
	exit 1
}

# run_apt has package lists of its own, because the system's may be missing or old. It runs none of the
# system's hooks, which would write outside the cache.
run_apt() {
	LC_ALL=C apt-get -q -c "$download/apt.conf" -o "Dir::State::lists=$download/lists" -o "Dir::Cache=$download" \
		-o Dir::Cache::pkgcache=pkgcache.bin -o "Dir::Log=$download" -o APT::Sandbox::User=root -o Acquire::Retries=1 "$@"
}

# unpack_packages NAME... unpacks those that are not installed, and the libraries that they lack. The C
# library is always the system's, because it must match the system's loader.
unpack_packages() {
	local packages file
	packages=$(run_apt --simulate --no-install-recommends --no-upgrade install "$@" |
		awk '$1 == "Inst" && $2 ~ /^(lib|openssh-|iproute2)/ && $2 !~ /^libc(6|-)/ { print $2 }') || return
	[ -n "$packages" ] || return 0
	(cd "$download" && run_apt download $packages) >/dev/null || return
	for file in "$download"/*.deb; do
		dpkg -x "$file" "$cache" && rm "$file" || return
	done
}

# write_wrapper FILE LINE COMMAND... writes a script that runs the line, and then the command.
write_wrapper() {
	local file=$1 line=$2 libraries
	shift 2
	libraries=$(printf '%s:' "$cache"/{usr/,}lib/*-linux-gnu*)
	libraries=${libraries%:}
	printf '#!/bin/sh\nexport LD_LIBRARY_PATH=%s\n%s\nexec %s "$@"\n' "${libraries@Q}" "$line" "${*@Q}" >"$file.new"
	chmod 755 "$file.new"
	mv "$file.new" "$file"
}

write_wrappers() {
	local program helpers=$cache/usr/lib/openssh sshd=("$cache/usr/sbin/sshd") preload
	mkdir -p "$cache"/{bin,tools}
	for program in "$cache"/usr/bin/{ssh,ssh-add,ssh-agent,ssh-keygen,ssh-keyscan,scp,sftp} "$cache"/{usr/,}bin/ip; do
		if [ -x "$program" ]; then write_wrapper "$cache/tools/${program##*/}" '' "$program"; fi
	done
	# From OpenSSH 9.8 on, sshd runs helpers, by default those of an installation.
	if [ -x "$helpers/sshd-session" ]; then sshd+=(-o "SshdSessionPath=${helpers// /\\ }/sshd-session"); fi
	if [ -x "$helpers/sshd-auth" ]; then sshd+=(-o "SshdAuthPath=${helpers// /\\ }/sshd-auth"); fi
	# A cluster without a mount namespace gives sshd its accounts in this way; see nss_wrapper(1).
	preload='[ -z "${NSS_WRAPPER_PASSWD-}" ] || export LD_PRELOAD=libnss_wrapper.so'
	write_wrapper "$cache/bin/sshd" "$preload" "${sshd[@]}"
}

# check_sshd succeeds if sshd starts. Each release prints its version here, older ones with their usage.
check_sshd() { [ -d "$cache/tools" ] && [[ $("$cache/bin/sshd" -V 2>&1) == *OpenSSH_* ]]; }

if ! check_sshd; then
	command -v apt-get >/dev/null || fail "this system has no apt-get"
	rm -rf "$cache"
	mkdir -p "$download/lists/partial"
	trap 'rm -rf "$download"' EXIT
	echo '#clear APT::Update;' >"$download/apt.conf"
	run_apt update >/dev/null || true # a broken source may be one that has no OpenSSH
	unpack_packages openssh-server || fail "apt-get cannot download openssh-server"
	# Without these, a cluster has no partitions, and root's needs namespaces.
	for package in iproute2 libnss-wrapper; do unpack_packages "$package" 2>/dev/null || true; done
	write_wrappers
	check_sshd || fail "the downloaded sshd does not start: $("$cache/bin/sshd" -V 2>&1 | head -n 1)"
fi
echo "$cache/bin/sshd"
