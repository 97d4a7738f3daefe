package e2e

import (
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/suite"
)

// TestMachinesVerdictFollowsGroups: root leaves and rejoins the group that sshd allows, while sshd's
// configuration stays as it is. The status, verify, noded check and redist-conf agree with a real login.
func TestMachinesVerdictFollowsGroups(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	master, n := w.FindNode(w.FindMaster()), w.FindNode("node3")
	setMembers := func(members string) {
		w.script(n.Name, "sed -i -e '$a sshusers:x:4712:"+members+"' -e '/^sshusers:/d' /etc/group")
	}
	setMembers("root")
	t.Cleanup(func() { w.script(n.Name, "sed -i '/^sshusers:/d' /etc/group") })
	w.configure(n, "AllowGroups sshusers", "")
	w.Check(w.Login(w.Ctx, master, n))
	w.VerifyCluster()

	setMembers("")
	w.Check(kit.ShutOut(w.Login(w.Ctx, master, n)))
	w.awaitHealth(n.Name, "sshd-refuses")
	w.expect(1, "AllowGroups", master.Name, "", "gnt-cluster", "status")
	w.expect(1, "AllowGroups", n.Name, "", "noded", "check")
	w.wantVerify(1, "AllowGroups")

	setMembers("root")
	w.admin(0, "gnt-cluster", "redist-conf")
	w.Check(w.Login(w.Ctx, master, n))
	w.awaitHealth(n.Name, "ok")
	w.expect(0, "", n.Name, "", "noded", "check")
	w.VerifyCluster()
}
