#!/bin/bash
# commands.sh ACCOUNT MIRROR [MAKE ARGUMENT]...: the part of run.sh that runs on the bare system.
set -uo pipefail
account=$1 mirror=$2
shift 2
code=0

fail() {
	echo "FAIL: $*"
	code=1
}

list_settings() { find /etc ~/.ssh -printf '%p %C@\n' 2>&1 | sort; }

for program in /usr/sbin/sshd ssh git gcc ip; do
	! command -v "$program" || fail "the system is not bare"
done
if [ "$account" != user ] && { unshare --user true || unshare --mount true; } 2>/dev/null; then fail "namespaces are allowed"; fi
before=$(list_settings)
go clean -testcache # no result of an earlier run may answer for this one

for target in demo test; do
	make -s "$target" "$@" 2>&1 | tee ~/"$target.log" || fail "make $target"
	if [ "$mirror" = online ]; then
		! grep -q 'SSH was not tried' ~/"$target.log" || fail "make $target has not tried SSH"
		continue
	fi
	for end in head tail; do
		[[ $("$end" -n 3 ~/"$target.log") == 'SSH was not tried'*'apt-get install openssh-server'* ]] ||
			fail "the $end of make $target does not say that SSH was not tried, and how to install it"
	done
done

if [ "$mirror" = online ]; then
	for claim in 'node4 logs in as root' 'its ssh key opens nothing'; do
		grep -q "PASS  $claim" ~/demo.log || fail "the demo has not shown: $claim"
	done
	if [ "$account" = user ] && grep -q SKIP ~/demo.log; then fail "the demo has skipped a claim"; fi
fi
diff <(echo "$before") <(list_settings) || fail "the commands have changed /etc or ~/.ssh"
exit "$code"
