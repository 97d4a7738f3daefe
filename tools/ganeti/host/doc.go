// Package host implements ganeti.Machine. Local is this machine. Remote is another node: it runs
// "rolekey ganeti serve-call" there with Ganeti's ssh, and ServeCall passes the call to that node's
// Local.
//
// The package maintains these files:
//
//	/etc/ssh/ssh_config.d/51-rolekey-ganeti.conf       pinned host keys; settings for "ssh CLUSTERNAME"
//	/etc/ssh/ssh_config.d/52-rolekey-ganeti-key.conf   makes ssh offer Ganeti's key as well as Rolekey's
//	/etc/ganeti/hooks/*-post.d/50-rolekey              Ganeti hooks that run "rolekey ganeti sync"
//	/var/lib/rolekey/ganeti/mode                       the installed adoption mode
//	/var/lib/rolekey/ganeti/record.json                the takeover record (ganeti.Record)
//	/var/lib/rolekey/ganeti/retired_keys[2]            lines removed from authorized_keys[2]
//	/var/lib/rolekey/ganeti/retired_earlier            lines removed by earlier adoptions
//	/var/lib/rolekey/ganeti/drained                    exists while Rolekey has drained Ganeti's queue
//
// If the root directory (--root) is not /, the ssh configuration, systemctl and python3 are taken from
// below that directory, so that nothing outside it changes.
package host
