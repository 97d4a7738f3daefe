package ganeti

import (
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

const (
	status  = "rolekey ganeti status"
	promise = "loses SSH access"
	// plainSSH uses root's default identities.
	plainSSH  = "ssh -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null "
	siteFiles = "/root/.ssh/id_* /var/lib/ganeti/known_hosts " + hostKeys
)

// onSite starts four nodes and a spare on both releases. Ganeti must work after the story, and the
// instance must have run without a break.
func onSite(t *testing.T, spec Spec, packages []string, story func(*world, *testing.T)) {
	t.Helper()
	suite.Require(t, suite.Systems)
	for _, system := range []machines.System{machines.Debian12, machines.Debian13} {
		t.Run(system.Name, func(t *testing.T) {
			spec.System, spec.Nodes, spec.Spares = system.With(packages...), 4, 1
			c := Start(t, spec)
			w := &world{Cluster: c, master: c.Node(1), nodes: slices.Clone(c.Machines[:4]), started: Must(t, c.Node(2), instanceStart)}
			story(w, t)
			w.wantGanetiSSH(t)
			w.wantHealth(t)
		})
	}
}

// wantOutput runs a command on Ganeti's master, and logs what it prints.
func (w *world) wantOutput(t *testing.T, code int, command string, texts ...string) string {
	t.Helper()
	r := Run(t, w.master, command+" 2>&1")
	if t.Logf("%s# %s\n%s", w.master.Name, command, r.Stdout); r.Code != code {
		t.Errorf("exit code %d, want %d", r.Code, code)
	}
	for _, text := range texts {
		if !strings.Contains(r.Stdout, text) {
			t.Errorf("%q is missing", text)
		}
	}
	return r.Stdout
}

func (w *world) wantGanetiSSH(t *testing.T) {
	t.Helper()
	if out := Must(t, w.master, "gnt-cluster command true"); strings.Count(out, "return code = 0") != len(w.nodes) {
		t.Fatalf("Ganeti's ssh fails:\n%s", out)
	}
}

// copyKeys gives a machine node1's RSA keys: that of root, and the host key.
func (c *Cluster) copyKeys(t testing.TB, to *machines.Machine) {
	t.Helper()
	Must(t, to, "base64 -d | tar -xP && systemctl restart ssh", Must(t, c.Node(1), "tar -cP "+ganetiKey+"* /etc/ssh/ssh_host_rsa_key* | base64"))
}

// makeRootKey makes a key of root on node1, and returns its public half.
func (c *Cluster) makeRootKey(t testing.TB, keyType, comment string) string {
	t.Helper()
	file := ".ssh/id_" + keyType
	return Must(t, c.Node(1), "ssh-keygen -q -t "+keyType+" -N '' -C "+comment+" -f "+file+" && cat "+file+".pub")
}

func (w *world) readFingerprint(t *testing.T, file string) string {
	t.Helper()
	return strings.Fields(Must(t, w.Node(1), "ssh-keygen -lf "+file))[1]
}

// drainWithoutSuccessor drains one of three candidates, and ends the drain.
func (w *world) drainWithoutSuccessor(t *testing.T, node, regular string) {
	t.Helper()
	w.modifyNode(t, "--master-capable=no "+regular)
	w.modifyNode(t, "--drained=yes --auto-promote "+node)
	w.wantOutput(t, 3, status, "Rolekey has one voter")
	w.wantGanetiSSH(t)
	w.modifyNode(t, "--drained=no "+node)
	w.modifyNode(t, "--master-capable=yes "+regular)
}

// joinFifth adds node5 as the guide says.
func (w *world) joinFifth(t *testing.T) {
	t.Helper()
	Must(t, w.Node(5), "noded join -", Must(t, w.master, "rolekey node add --on-master node5.example.com"))
	w.master.Await(t, "grep node5.example.com "+pinFile)
	Must(t, w.master, "gnt-node add node5.example.com && rolekey ganeti sync")
	w.nodes = append(w.nodes, w.Node(5))
	w.Node(5).Await(t, "test -e /var/lib/rolekey/ganeti/record.json")
}

// TestSiteWithSharedKey: the cluster was made with --no-ssh-init, and all nodes have the same key of root.
func TestSiteWithSharedKey(t *testing.T) {
	prepare := func(t testing.TB, c *Cluster) {
		key := c.makeRootKey(t, "rsa", "root@node1")
		for _, m := range c.Machines[:4] {
			c.copyKeys(t, m)
			Must(t, m, "cat >>.ssh/authorized_keys", key)
		}
	}
	onSite(t, Spec{Prepare: prepare, NoSSHInit: true}, nil, func(w *world, t *testing.T) {
		const files = siteFiles + " /root/.ssh/authorized_keys"
		Must(t, w.master, `echo "node2.example.com $(cat /etc/ssh/ssh_host_rsa_key.pub)" >>/var/lib/ganeti/known_hosts && gnt-cluster redist-conf`)
		before := w.hashFiles(t, files)
		w.wantOutput(t, 0, w.Adopt(), promise, "the site manages root's keys")
		w.wantClusterName(t)
		w.modifyNode(t, "-C no --auto-promote node3")
		wantFailure(t, w.Node(3), 255, plainSSH+"node2 true", "Permission denied")
		w.drainWithoutSuccessor(t, "node4", "node3")

		Must(t, w.Node(5), "mv .ssh/authorized_keys emergency")
		w.joinFifth(t)
		w.wantOutput(t, 3, status, "node5.example.com", "no emergency key")
		w.wantFailuresShown(t)
		w.completeDistribution(t)
		w.master = w.Node(2)
		Must(t, w.master, "gnt-cluster master-failover")
		w.releaseToSite(t)
		if after := w.hashFiles(t, files); !strings.HasPrefix(after, before) {
			t.Errorf("the site's files have changed from\n%sto\n%s", before, after)
		}
		w.modifyNode(t, "--drained=yes --auto-promote node4")
	})
}

// releaseToSite: the site has yet to give node5 its keys.
func (w *world) releaseToSite(t *testing.T) {
	const regains = "node3.example.com regains root access"
	w.wantOutput(t, 3, release+" --dry-run", regains, "node5.example.com: its host key", "authorize "+w.readFingerprint(t, ganetiKey))
	w.wantOutput(t, 3, release, regains, "node5.example.com: its host key")
	w.wantGanetiSSH(t)
	w.copyKeys(t, w.Node(5))
	Must(t, w.Node(5), "cat emergency .ssh/id_rsa.pub >>.ssh/authorized_keys")
	w.wantOutput(t, 0, release+" --dry-run")
	w.wantOutput(t, 0, release+" --leave --force", regains)
	w.wantFlag(t, false)
	w.wantOutput(t, 0, release, "Nothing is adopted")
}

// TestSiteWithExtraKey: Ganeti manages its keys, and the master has one more, with which the nodes were added.
func TestSiteWithExtraKey(t *testing.T) {
	prepare := func(t testing.TB, c *Cluster) {
		key := c.makeRootKey(t, "ed25519", "root@node1")
		for _, m := range c.Machines {
			Must(t, m, "cat >>.ssh/authorized_keys", key)
		}
	}
	onSite(t, Spec{Prepare: prepare}, nil, func(w *world, t *testing.T) {
		key := w.readFingerprint(t, ".ssh/id_ed25519")
		Must(t, w.Node(4), "sed -i /admin@workstation/d .ssh/authorized_keys")
		w.wantOutput(t, 1, w.Adopt()+" --dry-run", "No person's key", "no demotion revokes the key "+key)
		Must(t, w.Node(4), "ssh-keygen -y -f "+AdminKey+" >>.ssh/authorized_keys")
		if strings.Contains(w.wantOutput(t, 0, w.Adopt(), key), promise) {
			t.Error("the adoption makes the promise")
		}
		w.completeDistribution(t)
		w.master = w.Node(2)
		Must(t, w.master, "gnt-cluster master-failover")
		w.modifyNode(t, "-C no --auto-promote node1")
		Must(t, w.Node(1), plainSSH+"node2 true")
		w.wantOutput(t, 3, status, key, "/root/.ssh/id_ed25519 on node1.example.com")
		w.wantFailuresShown(t)
		wantTexts(t, Must(t, w.findRolekeyMaster(t), "rolekey cluster verify --error-codes 2>&1"), "EGANETIKEY", key)
		w.wantOutput(t, 1, "rolekey ganeti dismiss SHA256:other")
		w.wantOutput(t, 0, "rolekey ganeti dismiss "+key)
		w.wantOutput(t, 0, status, "Dismissed", key)
		w.drainWithoutSuccessor(t, "node4", "node1")
		w.joinFifth(t)
		w.verifyRolekey(t)

		w.wantOutput(t, 0, release)
		w.wantReleased(t)
		w.modifyNode(t, "--drained=yes --auto-promote node4")
		w.wantRefusals(t, w.Node(4), ganetiKey)
	})
}
