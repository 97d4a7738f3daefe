package ganeti

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/remaining"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/scenario"
	"rolekey/tests/harness/waittest"
)

const (
	// onlyKey makes ssh offer the key that follows, and no other.
	onlyKey   = "-F /dev/null -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -i "
	ganetiKey = "/root/.ssh/id_rsa"
	grantDir  = "/var/lib/rolekey/grants/token"
	// sessionGone succeeds if no sshd serves the session of scenario.OpenSession.
	sessionGone = `! pgrep -xf 'sleep infinity' -P "$(pgrep -d, '^sshd')"`
)

func wantLogin(t *testing.T, from *machines.Machine, key string, to *machines.Machine) {
	t.Helper()
	Must(t, from, "ssh -o BatchMode=yes -o IdentitiesOnly=yes "+onlyKey+key+" "+to.Name+" true")
}

// wantRefusals checks that all other nodes refuse a key.
func (w *world) wantRefusals(t *testing.T, from *machines.Machine, key string) {
	t.Helper()
	for _, to := range w.nodes {
		if to != from {
			scenario.WantRefusal(t, from, onlyKey+key+" "+to.Name)
		}
	}
}

// grantSecret gives all candidates a secret.
func (w *world) grantSecret(t *testing.T) {
	t.Helper()
	Must(t, w.master, "rolekey cluster --on-master secret set token", "for candidates only")
	Must(t, w.master, "rolekey cluster --on-master grants apply /dev/stdin", "[grant.token]\nto = [\"role:candidate\"]\nsecret = \"token\"\n")
	w.confirmGrants(t)
}

func (w *world) confirmGrants(t *testing.T) {
	t.Helper()
	Must(t, w.master, "rolekey cluster --on-master grants confirm")
}

// access is what a candidate has, and must lose with its role: a copy of its key, an open session
// on another node, and a grant.
type access struct {
	w        *world
	from, on *machines.Machine
}

func (w *world) takeAccess(t *testing.T, from, on *machines.Machine) access {
	t.Helper()
	from.Await(t, "grep -rq candidates "+grantDir+"/ && install -m 600 /var/lib/rolekey/ssh/id copy")
	scenario.OpenSession(t, from, "held", onlyKey+"copy "+on.Name)
	on.Await(t, "! { "+sessionGone+"; }")
	return access{w, from, on}
}

// useOn logs in with the revoked key on nodes that still accept it. It first lets the time after a
// revocation pass in which a login need not count as a use.
func (a access) useOn(t *testing.T, nodes ...*machines.Machine) {
	t.Helper()
	Must(t, a.from, "sleep 2")
	for _, m := range nodes {
		wantLogin(t, a.from, "copy", m)
	}
}

// dismissUseOn waits until the master lists the logins of useOn, and dismisses them. The nodes must be
// in the order of their names.
func (a access) dismissUseOn(t *testing.T, nodes ...*machines.Machine) {
	t.Helper()
	master := a.w.findRolekeyMaster(t)
	var want []string
	for _, m := range nodes {
		want = append(want, FullName(a.from)+" on "+FullName(m))
	}

	var uses remaining.List
	waittest.Wait{Limit: limit}.Until(t, "the uses of the revoked key", func() error {
		uses = slices.DeleteFunc(readRemaining(t, master), func(e remaining.Entry) bool { return e.Reason != remaining.UsedAfterRevocation })
		var got []string
		for _, e := range uses {
			got = append(got, e.Holder.Name+" on "+string(e.Node))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})

	for _, e := range uses {
		Must(t, master, "rolekey cluster remaining dismiss "+e.ID)
	}
}

// wantGone waits for nothing but the end of the session's client.
func (a access) wantGone(t *testing.T) {
	t.Helper()
	Must(t, a.on, sessionGone)
	Must(t, a.from, "test ! -e "+grantDir)
	a.w.wantRefusals(t, a.from, "copy")
	a.from.Await(t, "! systemctl is-active held")
}

// awaitGoneOn waits for a revocation that is under way on these nodes.
func (a access) awaitGoneOn(t *testing.T, nodes []*machines.Machine) {
	t.Helper()
	for _, m := range nodes {
		key := strings.Fields(Must(t, a.from, "ssh-keygen -y -f copy"))[1]
		m.Await(t, "! grep -F "+key+" .ssh/authorized_keys")
		switch m {
		case a.on:
			m.Await(t, sessionGone)
		case a.from:
			m.Await(t, "test ! -e "+grantDir)
		}
	}
}
