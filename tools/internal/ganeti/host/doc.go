// Package host implements ganeti.Machine. Local is this machine. Remote is another node: it runs
// "rolekey ganeti serve-call" there with Ganeti's ssh, and ServeCall passes the call to that node's Local.
//
// These are the files that it keeps:
//
//	/etc/ssh/ssh_config.d/51-rolekey-ganeti.conf       the pinned host keys, and the cluster's name
//	/etc/ssh/ssh_config.d/52-rolekey-ganeti-key.conf   offers Ganeti's key beside Rolekey's
//	/etc/ganeti/hooks/*-post.d/50-rolekey              the hooks
//	/var/lib/rolekey/ganeti/mode                       the installed mode
//	/var/lib/rolekey/ganeti/record.json                what the adoption has found
//	/var/lib/rolekey/ganeti/retired_keys[2]            lines that it has taken out of authorized_keys[2]
//	/var/lib/rolekey/ganeti/retired_earlier            those of adoptions that have ended
//	/var/lib/rolekey/ganeti/drained                    exists while Rolekey has drained Ganeti's queue
//
// Below another root than /, ssh reads its configuration there, and systemctl and python3 are those
// below the root, so that nothing outside of it changes.
package host
