package logins

import (
	"context"
	"sync"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
)

// TestReportWaitsForNewLogins: where sshd demands several methods, a login is under way when alice is
// removed. No cleanup pass has seen it, as if the client had named the account late. The report lists it only
// if it stays undecided.
func TestReportWaitsForNewLogins(t *testing.T) {
	for name, c := range map[string]struct {
		options                 string
		stalls                  bool
		unfinished, connections int
	}{
		"a probe that sshd refuses": {options: "AuthenticationMethods publickey,publickey"},
		"a colleague who gets in":   {options: "ExposeAuthInfo yes", connections: 1},
		"a login that stalls":       {options: "AuthenticationMethods publickey,publickey", stalls: true, unfinished: 1},
	} {
		t.Run(name, func(t *testing.T) {
			d := sshdtest.Start(t, sshdtest.OwnAddress(), c.options, "alice", "carol")
			if !c.stalls {
				defer slack.Set(slack.Add(0))
				slack.Set(patience)
			}
			held := heldSigner{d.Keys["carol"], make(chan struct{}), make(chan struct{})}
			sign := sync.OnceFunc(func() { close(held.signs) })
			var client sync.WaitGroup
			defer client.Wait()
			defer sign()
			client.Go(func() {
				if one, err := d.Connect(officeAddr, held.method()); err == nil {
					begin(one)
				}
			})
			<-held.asked

			s := cleanerOf(t, d)
			known, _ := s.cfg.SSHD(t.Context())
			known.SeveralMethods = true
			s.cfg.SSHD = func(context.Context) (SSHD, error) { return known, nil }
			s.RevokePeople([]sshkeys.Person{{Name: "alice", Keys: []cluster.SSHKey{d.Public("alice")}}}, nil)
			s.cfg.Admits = func(context.Context) Access { // the report has seen the login
				if !c.stalls {
					sign()
				}
				return Access{}
			}
			r := s.Report(t.Context())
			if len(r.Unfinished) != c.unfinished || len(r.Connections) != c.connections || len(r.Problems) > 0 {
				t.Errorf("%+v, want %d unfinished logins and %d connections", r, c.unfinished, c.connections)
			}
		})
	}
}
