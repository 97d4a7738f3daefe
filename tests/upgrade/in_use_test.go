package upgrade

import (
	"os"
	"path/filepath"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
	"rolekey/tools/cli"
)

// useNode gives a node a grant with a unit, a denied key, an open login of carol, and processes that the
// logins of alice and bob have left.
const useNode = `set -e
for name in alice bob carol erin frank; do
	ssh-keygen -q -t ed25519 -N '' -f $name
	gnt-cluster admin add $name --ssh-key $name.pub
done
noded deny erin
systemd-run -qu web -p 'ExecReload=/bin/touch /run/reloaded' sleep infinity
echo first | gnt-cluster secret set token
printf '[grant.web]\nto = ["all"]\nsecret = "token"\nreload = "web.service"\n' | gnt-cluster grants apply -
ssh="` + loginCommand + `"
$ssh -i carol -M -S carol.sock -N -f >/dev/null 2>&1
$ssh -i alice 'setsid -f sleep 9001 >/dev/null 2>&1'
$ssh -i bob 'setsid -f sleep 9002 >/dev/null 2>&1'`

const loginCommand = "ssh -F /dev/null -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=no 127.0.0.1"

// findLoggedLogin succeeds if noded lists a login of frank, and has stored that the journal confirmed his key.
const findLoggedLogin = `gnt-cluster sessions | grep frank &&
	grep -o '{[^{}]*"logged":true' /var/lib/rolekey/node/logins-details.json | grep -F "$(ssh-keygen -lf frank.pub | cut -d' ' -f2)"`

// TestRollbackInUse: the previous release knows whose logins and processes a node has, although the
// journal does not, and this checkout still knows after another upgrade. The node has systemd, without
// which it stores little about logins and units.
func TestRollbackInUse(t *testing.T) {
	suite.Require(t, suite.Slow)
	from := findPrevious()
	t.Parallel()
	deb := machines.Deb(t)
	older, err := os.ReadFile(filepath.Join(Programs(t, top(t), from.Version), "rolekey"))
	if err != nil {
		t.Fatal(err)
	}
	m := machines.Debian13.Start(t, "node1").Machines[0]
	m.Install(t, deb)
	m.Write(t, "/root/older", string(older), 0o755)
	m.Must(t, "cp /usr/sbin/rolekey newer && touch /"+holdFile)
	install := func(program string) {
		t.Helper()
		m.Must(t, `set -e; systemctl stop rolekey-noded rolekey-masterd; systemctl reset-failed
			journalctl --sync; journalctl -q --rotate --vacuum-size=1
			install `+program+` /usr/sbin/rolekey; systemctl start rolekey-noded rolekey-masterd`)
	}
	install("older")
	m.Must(t, "gnt-cluster init cluster.example.com --no-recovery-key")
	install("newer")
	m.MustWhenIdle(t, useNode)
	m.Await(t, `gnt-cluster sessions; grep -F "$(ssh-keygen -lf carol.pub | cut -d' ' -f2)" /var/lib/rolekey/node/logins.json`)
	m.AwaitRecordedSession(t, "alice.pub")
	m.AwaitRecordedSession(t, "bob.pub")
	m.Await(t, "rm /run/reloaded")
	m.AwaitIdle(t)

	install("older")
	m.MustWhenIdle(t, "! journalctl | grep 'Accepted publickey'")
	wantNoRefusedFile(t, from, m.Must(t, "journalctl --sync; journalctl -u 'rolekey-*' -o cat"))
	m.Must(t, "gnt-cluster sessions | grep carol && ssh -S carol.sock -O check x")
	m.Must(t, "gnt-cluster admin remove bob --kill-processes && ! pgrep -fx 'sleep 9002' && pgrep -fx 'sleep 9001'")
	m.Must(t, loginCommand+" -i erin true 2>&1 | grep 'Permission denied'")
	m.Must(t, "echo second | gnt-cluster secret set token")
	m.Await(t, "rm /run/reloaded")

	m.Must(t, loginCommand+" -i frank -N -f >/dev/null 2>&1")
	m.Await(t, findLoggedLogin)

	install("newer")
	m.MustWhenIdle(t, "gnt-cluster admin remove carol")
	m.Await(t, "! ssh -S carol.sock -O check x")
	machines.Runner{Limit: limit}.WantExit(t, cli.ExitPending, m, "gnt-cluster admin remove alice")
	m.Must(t, "gnt-cluster admin remove alice --kill-processes && ! pgrep -fx 'sleep 9001'")
	m.Must(t, findLoggedLogin) // noded has rewritten the file, because logins have ended
}
