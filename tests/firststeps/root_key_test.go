package firststeps

// drainWithRootKey gives root on node3 a key that opens the shared account on node1, as for a cron job.
// noded must find that key from within its sandbox, although it manages another account.
func (n *newcomer) drainWithRootKey() {
	const login = "ssh -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null deploy@node1.example.com sudo id -u"
	const keyFile = "~deploy/.ssh/authorized_keys"
	node1, master, node3 := n.at["node1"], n.at["node2"], n.at["node3"]

	key := node3.Must(n.T, "ssh-keygen -qN '' -t ed25519 -C cron -f /root/.ssh/id_ed25519 && cat /root/.ssh/id_ed25519.pub")
	node1.Write(n.T, "/root/cron.pub", key+"\n", 0o644)
	node1.Must(n.T, "cp "+keyFile+" before && cat /root/cron.pub >>"+keyFile)
	n.wantOutput("node2", "gnt-cluster admin found", "root on node3.example.com has the private key")

	n.wantOutput("node2", "gnt-node modify --drained=yes --auto-promote node3", "had in /root/.ssh/id_ed25519", ": possible on node1.example.com\n")
	n.wantOutput("node3", login, "0\nexit 0")

	node1.Must(n.T, "cat before >"+keyFile)
	n.wantOutput("node3", login, "Permission denied")
	n.wantOutput("node2", "gnt-cluster remaining 2>&1 | grep -e id_ed25519 -e 'own SSH keys'", "exit 1")

	master.Must(n.T, "gnt-node modify --drained=no node3")
	master.AwaitIdle(n.T)
}
