package chaos

// plantedWay is a way to root that never expires, and that the manual says Rolekey finds. In its
// scripts, $p is the file of the holder's key, and $node the node with the way.
type plantedWay struct {
	name      string
	reason    string // of its entry; empty: it is only "not checked"
	opensRoot bool   // without sudo
	ofMachine bool   // the holder is the regular node, and no person
	isSource  bool   // root dismisses it as a source of keys, so that only noded's offer finds the key

	prepare, plant, close string // run on the node
	connect, use          string // run on the regular node, which has the private keys
}

const (
	wayShell = `set -e -o pipefail
ssh="ssh -F /dev/null -oBatchMode=yes -oIdentitiesOnly=yes -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null -i $p"
configure() { printf '%s\n' "$@" >/etc/ssh/sshd_config.d/10-site.conf; systemctl reset-failed ssh; systemctl restart ssh; }
`
	writeLine     = "cat $p.pub >>.ssh/authorized_keys"
	deleteLine    = "sed -i '/ planted$/d' .ssh/authorized_keys"
	copyToAccount = "install -d -o own /home/own/.ssh; install -o own -m 600 $p.pub /home/own/.ssh/authorized_keys"
	useConnection = "$ssh -S $p.sock -oProxyCommand=false own@$node sudo true"
	endConnection = "loginctl terminate-user own"

	// offerToRoot succeeds if sshd accepts the key for root. It gives ssh only the public key, so no login
	// follows. A login would be listed as the use of a revoked key, and that entry would hide a false
	// "All is well".
	offerToRoot = `log=$(${ssh}.pub -v root@$node true 2>&1) || grep 'Server accepts key' <<<"$log"`

	// openConnection deletes the key from the account, so that only the connection is left.
	openConnection = `$ssh -M -S $p.sock -f own@$node sleep infinity >/dev/null 2>&1
$ssh -S $p.sock own@$node rm .ssh/authorized_keys`
)

var (
	noWay = plantedWay{name: "no way in", use: offerToRoot}

	handWrittenLine = plantedWay{
		name:      "hand-written line",
		reason:    "unmanaged-line",
		opensRoot: true,
		plant:     writeLine,
		use:       offerToRoot,
		close:     deleteLine,
	}
	keyCommand = plantedWay{
		name:      "key command",
		reason:    "sshd-accepts",
		opensRoot: true,
		isSource:  true,
		prepare:   ": >/etc/ssh/directory; configure 'AuthorizedKeysCommand /usr/bin/cat /etc/ssh/directory' 'AuthorizedKeysCommandUser nobody'",
		plant:     "cat $p.pub >/etc/ssh/directory",
		use:       offerToRoot,
		close:     "configure",
	}
	accountCopy = plantedWay{
		name:   "copy in an account",
		reason: "other-account",
		plant:  copyToAccount,
		use:    "$ssh own@$node sudo true",
		close:  "rm /home/own/.ssh/authorized_keys",
	}
	accountConnection = plantedWay{
		name:    "connection to an account",
		reason:  "other-account",
		plant:   copyToAccount,
		connect: openConnection,
		use:     useConnection,
		close:   endConnection,
	}
	unloggedConnection = plantedWay{
		name:    "connection that is not logged",
		prepare: "configure 'LogLevel ERROR'",
		plant:   copyToAccount,
		connect: openConnection,
		use:     useConnection,
		close:   endConnection + "; configure",
	}
	machineKey = plantedWay{
		name:      "machine key",
		reason:    "machine-key",
		ofMachine: true,
		plant:     writeLine,
		use:       offerToRoot,
		close:     deleteLine,
	}
	machineKeyInAccount = plantedWay{
		name:      "machine key in an account",
		reason:    "machine-key",
		ofMachine: true,
		plant:     copyToAccount,
		use:       accountCopy.use,
		close:     accountCopy.close,
	}
	machineConnection = plantedWay{
		name:      "connection of a machine to an account",
		reason:    "machine-key",
		ofMachine: true,
		plant:     copyToAccount,
		connect:   openConnection,
		use:       useConnection,
		close:     endConnection,
	}

	plantedWays = []plantedWay{
		noWay, handWrittenLine, keyCommand, accountCopy, accountConnection, unloggedConnection,
		machineKey, machineKeyInAccount, machineConnection,
	}
)
