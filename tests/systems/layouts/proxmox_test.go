package layouts

// sharedKeys is the key file that all hosts of a Proxmox cluster share. Here each machine has its own.
const sharedKeys = "/etc/pve/priv/authorized_keys"

// proxmox links root's key file to sharedKeys. merge-keys stands for Proxmox's key setup: it appends
// a regular file in the link's place to the shared file, and restores the link.
const proxmox = `install -d -m 700 /etc/pve/priv .ssh
install /dev/stdin /usr/local/sbin/merge-keys <<'END'
#!/bin/sh -e
[ -L /root/.ssh/authorized_keys ] || cat /root/.ssh/authorized_keys >>` + sharedKeys + `
ln -sf ` + sharedKeys + ` /root/.ssh/authorized_keys
END
ssh-keygen -q -t rsa -b 2048 -N '' -f .ssh/id_rsa
cp .ssh/id_rsa.pub .ssh/authorized_keys
merge-keys
`

// replaceLink: the block stays in the node's own file while a regular file replaces the link, so
// the merge does not share it.
func (s site) replaceLink() {
	s.addPerson()
	s.want(s.node, 0, "test -L .ssh/authorized_keys && sed -i '/ alice@laptop$/d' .ssh/authorized_keys && test ! -L .ssh/authorized_keys")
	s.node.Must(s.t, "systemctl restart rolekey-noded")
	s.node.AwaitIdle(s.t)
	s.want(s.node, 0, "merge-keys && grep rolekey:person:$p .ssh/authorized_keys2")
	s.want(s.node, 1, "grep -i rolekey "+sharedKeys)
	s.want(s.master, 0, "gnt-cluster admin remove $p", ": none\n")
	s.wantRefusal()
}

// copyBlockBehindLink: if a block has reached the shared file, a removal is incomplete, and the
// remedy of the node's check deletes the block and nothing else.
func (s site) copyBlockBehindLink() {
	s.addPerson()
	s.want(s.node, 0, "cat .ssh/authorized_keys2 >>"+sharedKeys)
	s.want(s.master, 3, "gnt-cluster admin remove $p")
	s.runRemedy(s.want(s.node, 1, "noded check"), "sed .*"+sharedKeys)
	s.want(s.node, 0, "test -L .ssh/authorized_keys && diff .ssh/id_rsa.pub <(sort -u "+sharedKeys+")")
	s.want(s.master, 0, "gnt-cluster admin remove $p", ": none\n")
	s.wantRefusal()
}
