package access

import (
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// replaceKey gives a person the named key instead of the present ones.
func (w *world) replaceKey(person, key string) {
	w.editPerson(person, func(a *state.Admin) { a.SSH = []cluster.SSHKey{makeKey(key)} })
}

func (w *world) editPerson(name string, edit func(*state.Admin)) {
	a := *w.S.Admin(name)
	edit(&a)
	w.Do(state.KindAdmin, state.AdminChange{Name: name, Set: &a})
}

// dismissEntries stores what "remaining dismiss" stores for the dismissible entries in list, and returns
// the number of IDs.
func (w *world) dismissEntries(list remaining.List) int {
	var ids []string
	for _, e := range list {
		if !e.Severity.IsDismissible() {
			continue
		}

		ids = append(append(ids, e.ID), e.Parts...)
		if slices.Contains([]remaining.Reason{remaining.Unidentified, remaining.LeftRunning, remaining.OtherAccount}, e.Reason) {
			ids = append(ids, e.Causes...)
		}
	}

	if len(ids) > 0 {
		w.Do(state.KindRemainingDismiss, state.RemainingDismiss{IDs: ids})
	}
	return len(ids)
}

// accountSite is a cluster in which node 4 has dana's first key in an account. She is root on all nodes.
type accountSite struct {
	*world
	privilege string
}

func newAccountSite(t *testing.T, privilege string) accountSite {
	s := accountSite{newScopedWorld(t), privilege}
	s.scopeDana()
	s.scan()
	return s
}

func (s accountSite) scan() {
	s.hear(1, 2, 3, 5, 6)
	line := rpc.AccountKey{Account: "dana", Key: makeFingerprint("dana"), File: "/keys", Privilege: s.privilege}
	s.report(4, reportSearch(rpc.KeySearch{Accounts: []rpc.AccountKey{line}}))
	s.confirm()
}

// dismissAsBefore stores the IDs that release 0.8.0 computes for the account.
func (s accountSite) dismissAsBefore() {
	k := newAssessment(s.observe()).findKeyOn(statetest.ID(4), makeFingerprint("dana"))
	text := "person dana " + statetest.ID(4).String() + " other-account ssh-key " + k.Version.String() + " 0 dana"
	ids := []string{remaining.ShortenToID(text)}
	if s.privilege != "" {
		cause := strings.Join([]string{statetest.ID(4).String(), "dana", k.Fingerprint, k.Version.String()}, "\x00")
		ids = []string{remaining.ShortenToID(text + " privileged"), "account-" + remaining.ShortenToID(cause)}
	}
	s.Do(state.KindRemainingDismiss, state.RemainingDismiss{IDs: ids})
}

// accountSteps are the events in the histories of TestG4DismissedAccountReturns.
var accountSteps = map[string]func(accountSite){
	"new-key":   func(s accountSite) { s.replaceKey("dana", "second") },
	"third-key": func(s accountSite) { s.replaceKey("dana", "third") },
	"no-key":    func(s accountSite) { s.give("dana", func(a *state.Admin) { a.SSH = nil }) },
	"remove":    func(s accountSite) { s.take("dana") },
	"add": func(s accountSite) {
		s.give("dana", func(a *state.Admin) { a.SSH = []cluster.SSHKey{makeKey("third")} })
	},
	"pass-key-on": func(s accountSite) {
		s.give("erin", func(a *state.Admin) { a.SSH = []cluster.SSHKey{makeKey("second")} })
	},
	"on-db":    func(s accountSite) { s.scopeDana("db") },
	"on-web":   func(s accountSite) { s.scopeDana("web") },
	"until":    func(s accountSite) { s.giveDana(func(a *state.Admin) { a.Until = s.Now.Add(2 * day).Truncate(day) }) },
	"wait":     func(s accountSite) { s.Now = s.Now.Add(3 * day) },
	"failover": func(s accountSite) { s.changeMaster() },
	"dismiss":  func(s accountSite) { s.dismissEntries(s.listDana()) },
	"0.8.0":    accountSite.dismissAsBefore,
}

// TestG4DismissedAccountReturns plays histories. The account must be listed after each step that ends with
// "!", and after no other step.
func TestG4DismissedAccountReturns(t *testing.T) {
	for _, history := range []string{
		"new-key! dismiss third-key failover remove! dismiss failover",
		"new-key! dismiss no-key! dismiss remove! dismiss",
		"no-key! dismiss remove!",
		"on-web! dismiss new-key remove! dismiss",
		"new-key! dismiss on-db on-web! dismiss on-db remove!",
		"new-key! dismiss until wait! dismiss",
		"until new-key! dismiss wait!",
		"remove! dismiss add remove!",
		"new-key! dismiss remove! dismiss add remove!",
		"new-key! dismiss remove! pass-key-on!",

		"remove! 0.8.0 add",
		"until wait! 0.8.0",
		"new-key! 0.8.0 third-key remove! dismiss",
		"new-key! 0.8.0 until wait!",
		"on-web! 0.8.0 remove!",
		// The state does not show whether such a dismissal was made before the removal.
		"new-key! remove! 0.8.0! dismiss",
	} {
		for _, privilege := range []string{"", "group sudo"} {
			s := newAccountSite(t, privilege)
			for i, step := range strings.Fields(history) {
				name, want := strings.CutSuffix(step, "!")
				accountSteps[name](s)
				s.scan()
				if got := len(s.listDana()) > 0; got != want {
					t.Errorf("%q with the privilege %q: after step %d, listed is %v, want %v", history, privilege, i+1, got, want)
				}
			}
		}
	}
}

func TestG4DismissedSourceReturns(t *testing.T) {
	for _, history := range []string{
		"until new-key! dismiss wait!",
		"on-web! dismiss remove! dismiss",
		"no-key! dismiss remove!",
	} {
		s := newAccountSite(t, "")
		for i, step := range strings.Fields(history) {
			name, want := strings.CutSuffix(step, "!")
			accountSteps[name](s)
			s.hear(everybody...)
			s.report(4, rpc.AccessReport{RootKeys: rpc.RootKeysReply{OtherKeys: true}})
			if got := len(s.listDana()) > 0; got != want {
				t.Errorf("%q: after step %d, listed is %v, want %v", history, i+1, got, want)
			}
		}
	}
}

func TestG4SourceOutsideTheScope(t *testing.T) {
	w := newScopedWorld(t)
	scan := func() {
		w.hear(everybody...)
		w.report(6, rpc.AccessReport{RootKeys: rpc.RootKeysReply{OtherKeys: true}})
	}

	w.untag(4, "db")
	scan()
	w.wantList(t, "after another node has left the scope", "")

	w.take("dana")
	scan()
	w.wantList(t, "after the removal", "dana ssh-key  other-source waiting")
}
