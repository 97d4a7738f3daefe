package ansible

import (
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// TestSharedAccount runs the manual's playbook for machines where root never logs in.
func TestSharedAccount(t *testing.T) {
	suite.Require(t, suite.Systems)
	playbook, err := kit.Block(readFile(t, "../../docs/shared-account.rst"), "With Ansible", "yaml")
	if err != nil {
		t.Fatal(err)
	}
	w := startWorldOn(t, machines.Debian13.With("ansible-core", "python3-apt", "sudo"), "node1", "node2")
	for _, m := range w.nodes {
		m.ReplaceRootLogin(t, "deploy")
	}
	w.makeKey(t, "emergency")
	w.write(t, "site.yml", playbook)
	w.write(t, "team.toml", w.formatPerson("alice")+w.formatPerson("bob"))
	w.write(t, "inventory.yml", `rolekey:
  hosts: {node1.example.com: {}, node2.example.com: {}}
  vars: {rolekey_cluster_name: cluster.example.com, rolekey_candidates: [node1.example.com]}`)
	w.runPlaybook(t, "site.yml").wantSuccess().wantChanged("node1", "node2")
	w.wantLogin(t, "bob", "deploy@node2", true)
	w.wantLogin(t, "emergency", "deploy@node2", true)
	w.nodes[0].MustWhenIdle(t, "gnt-cluster verify >out 2>&1 && ! grep 'modify --ssh-reach' out || { cat out; false; }")
	w.runPlaybook(t, "site.yml"+noInstall).wantSuccess().wantChanged()

	w.write(t, "team.toml", w.formatPerson("alice"))
	w.runPlaybook(t, "site.yml -e rolekey_ssh_user=deplyo"+noInstall).wantOutput("there is no local account deplyo")
	w.wantLogin(t, "bob", "deploy@node2", false)
	w.nodes[1].Must(t, `grep -x 'user = "deploy"' /etc/rolekey/noded.toml`)
}
