package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// suffer puts faults into the cluster, and waits until verify reports exactly these.
// Daemons that have just started, and nodes that were just lost, take a moment.
func (w *world) suffer(faults []fault) *report {
	w.T.Helper()
	w.combined = len(faults) > 1
	for _, f := range faults {
		if f.asRoot && os.Geteuid() != 0 {
			w.T.Skip("only root can do this: " + f.name)
		}
		if st, err := w.State(w.Ctx); f.strict && (err != nil || st.Lax != "") {
			w.T.Skip("sshd here is not strict: " + f.name)
		}
		err := f.inject(w)
		if errors.Is(err, lab.ErrNoNamespaces) {
			w.T.Skip("cuts need namespaces")
		}
		if err != nil {
			w.T.Fatalf("%s: %v", f.name, err)
		}
	}
	var r *report
	said := ""
	took := w.WaitUntil("verify reports "+names(faults), func(context.Context) (err error) {
		if r, err = w.verify(); err == nil {
			err = judge(r, faults)
		}
		if now := fmt.Sprint(err); err != nil && now != said {
			w.T.Logf("not yet: %s", now)
			said = now
		}
		for _, f := range faults {
			if err != nil && (f.heals && !f.quick || f.rekeyed && f.isGone(r, faults)) {
				_ = f.inject(w) // the cluster may have put it right before all were seen
			}
		}
		return err
	})
	w.T.Logf("%s: reported after %s", names(faults), took.Round(time.Millisecond))
	return r
}

func names(faults []fault) string {
	var list []string
	for _, f := range faults {
		list = append(list, f.name)
	}
	return strings.Join(list, "; ")
}

// heal repairs the faults with --repair and the printed remedies. --repair must not touch
// faults that it cannot repair safely, and must do nothing when it is run again.
func (w *world) heal(faults []fault, r *report) {
	w.T.Helper()
	var rest []fault // what --repair leaves
	healed := false  // verify has just found nothing
	for _, f := range faults {
		if f.cure != byRepair && f.cure != byBoth {
			rest = append(rest, f)
		}
	}
	if len(rest) < len(faults) {
		done, err := w.verify("--repair")
		w.Check(err)
		hasQueued := strings.Contains(strings.Join(done.Lines, "\n"), "not repaired yet: a job that follows")
		if len(done.Repaired) == 0 && !hasQueued && slices.ContainsFunc(faults, done.mustRepair) {
			w.T.Errorf("nothing was repaired: %q", done.Lines)
		}
		w.wantOnly(rest)
		again, err := w.verify("--repair")
		w.Check(err)
		if len(again.Repaired) > 0 || again.OK != (len(again.Errors) == 0) {
			w.T.Errorf("--repair once more of %s: %q", names(faults), again.Lines)
		}
		healed = len(again.all()) == 0
	}
	for _, f := range slices.SortedStableFunc(slices.Values(faults), daemonsFirst) {
		if x, ok := f.first(r); ok && f.remedy != nil {
			w.Check(f.remedy(w, x))
			healed = false
		}
	}
	if w.combined = false; !healed {
		w.clean()
	}
	rested = !w.T.Failed()
}

// wantOnly checks that verify reports exactly these faults. Without any, its first run must be clean.
// With some, the daemons may have pending work for ever, so the report itself is awaited.
func (w *world) wantOnly(faults []fault) {
	w.T.Helper()
	if len(faults) == 0 {
		w.clean()
		return
	}
	w.WaitUntil("verify reports only "+names(faults), func(context.Context) error {
		r, err := w.verify()
		if err == nil {
			err = judge(r, faults)
		}
		return err
	})
}

// mustRepair reports whether the fault was left for the run of --repair that made this report.
func (r *report) mustRepair(f fault) bool {
	_, found := f.first(r)
	return (f.cure == byRepair || f.cure == byBoth) && !f.heals && (found || !f.rekeyed)
}

// daemonsFirst sorts the remedies that start daemons before those that need them.
func daemonsFirst(a, b fault) int {
	if (a.alone != "") == (b.alone != "") {
		return 0
	}
	if a.alone != "" {
		return -1
	}
	return 1
}

// isSameKind reports whether two faults have the same code and the same cure.
func (f fault) isSameKind(other fault) bool {
	return f.says[0].code == other.says[0].code && f.cure == other.cure
}

// TestEachFault: verify reports each fault with its code and node, and nothing else. CI runs the
// first fault of each kind.
func TestEachFault(t *testing.T) {
	for i, f := range catalogue {
		t.Run(f.name, func(t *testing.T) {
			suite.KeepInCI(t, i == slices.IndexFunc(catalogue, f.isSameKind))
			w := open(t)
			one := []fault{f}
			w.heal(one, w.suffer(one))
		})
	}
}

// TestFaultsTogether: some at once. ROLEKEY_SEED chooses others; 0 means by the
// clock.
func TestFaultsTogether(t *testing.T) {
	seed := uint64(20261126)
	if s := os.Getenv("ROLEKEY_SEED"); s != "" {
		if _, err := fmt.Sscan(s, &seed); err != nil {
			t.Fatal(err)
		}
	}
	if seed == 0 {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("ROLEKEY_SEED=%d", seed)
	dice := rand.New(rand.NewPCG(seed, 0))
	for round := range 3 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			w := open(t)
			some := pick(dice, 2+dice.IntN(3))
			w.heal(some, w.suffer(some))
		})
	}
}

// pick chooses faults that do not hide each other.
func pick(dice *rand.Rand, n int) []fault {
	var some []fault
	for _, i := range dice.Perm(len(catalogue)) {
		f := catalogue[i]
		fits := len(some) < n && (!f.asRoot || os.Geteuid() == 0)
		for _, o := range some {
			fits = fits && !clash(f, o)
		}
		if fits {
			some = append(some, f)
		}
	}
	return some
}

// clash reports whether two faults cannot be told apart: both are on one node, and
// one is to be alone there, for the reason that stands with it.
func clash(a, b fault) bool {
	return a.node == b.node && (a.alone != "" || b.alone != "" || touches(a, b))
}

// touches reports whether both are about logins to one node, which fail once, or
// change one file of the node.
func touches(a, b fault) bool {
	logins := func(f fault) bool {
		return slices.ContainsFunc(f.says, func(s say) bool { return s.code == "ENODESSH" })
	}
	return logins(a) && logins(b)
}

// changed is a file that somebody has changed.
type changed struct {
	what string
	path string
	text []byte // what it must hold again, as many lines at least
}

// TestCuredByItself tests faults that the cluster repairs before an administrator could
// look.
func TestCuredByItself(t *testing.T) {
	w := open(t)
	n4 := w.FindNode("node4")
	old, err := os.ReadFile(w.layout("node5").CurrentMap())
	w.Check(err)
	for _, drained := range []string{"yes", "no"} { // makes new maps
		w.Check(w.modify("node4", "-D", drained))
	}
	var files []changed
	change := func(what, path, text string) error {
		b, err := os.ReadFile(path)
		files = append(files, changed{what, path, b})
		return errors.Join(err, os.WriteFile(path, []byte(text), 0o600))
	}
	text := func(path string) string {
		b, err := os.ReadFile(path)
		w.Check(err)
		return string(b)
	}
	w.Check(errors.Join(
		w.Kill(w.Ctx, "node5", "noded"), change("an old map was restored", w.layout("node5").CurrentMap(), string(old)), w.Start(w.Ctx, "node5"),
		change("a key is not authorized", n4.AuthorizedKeys(), withoutOne(text(n4.AuthorizedKeys()))),
		change("a host is not known", n4.KnownHosts(), withoutOne(text(n4.KnownHosts()))),
		change("ssh's configuration is not as the roster says", w.layout("node2").SSHDropIn(), "# mine\n"),
		os.Chmod(filepath.Dir(n4.AuthorizedKeys()), 0o777), // of which sshd would say nothing but no
		os.Remove(w.layout("node2").SSHKey()),              // a candidate's own SSH key
	))
	took := w.WaitUntil("all is back", func(context.Context) error {
		var errs []error
		for _, f := range files {
			if got, err := os.ReadFile(f.path); err != nil || strings.Count(string(got), "\n") < strings.Count(string(f.text), "\n") || len(got) < len(f.text)/2 {
				errs = append(errs, fmt.Errorf("%s: %s is not back", f.what, f.path))
			}
		}
		if got, err := os.ReadFile(w.layout("node5").CurrentMap()); err != nil || string(got) == string(old) {
			errs = append(errs, errors.New("node5 has the old map"))
		}
		if info, err := os.Stat(filepath.Dir(n4.AuthorizedKeys())); err != nil || info.Mode().Perm()&0o022 != 0 {
			errs = append(errs, errors.New("others may write to root's .ssh"))
		}
		return errors.Join(errs...)
	})
	t.Logf("put right after %s", took)
	w.clean()
}

// withoutOne takes one line with a key out of the cluster's block.
func withoutOne(text string) string {
	lines := strings.SplitAfter(text, "\n")
	inside := false
	for i, l := range lines {
		if strings.HasPrefix(l, "# BEGIN ROLEKEY") {
			inside = true
		} else if inside && !strings.HasPrefix(l, "#") {
			return strings.Join(append(lines[:i:i], lines[i+1:]...), "")
		}
	}
	return text
}

// TestRemediesAreSaid: with -v after the finding that they are about.
func TestRemediesAreSaid(t *testing.T) {
	w := open(t)
	path := w.layout("node5").ServerKey()
	w.Check(os.Chmod(path, 0o644))
	master, err := w.awaitMaster()
	w.Check(err)
	run, err := w.Must(w.Ctx, 1, master, "gnt-cluster", "verify", "-v")
	w.Check(err)
	if _, after, ok := strings.Cut(run.Stdout, "  - ERROR: node "+full("node5")+": "+path); !ok || !strings.Contains(strings.Join(strings.SplitN(after, "\n", 3)[:2], "\n"), "remedy: gnt-cluster verify --repair") {
		t.Errorf("%s", run.Stdout)
	}
	run, err = w.Must(w.Ctx, 0, master, "gnt-cluster", "verify", "--repair")
	w.Check(err)
	if !strings.Contains(run.Stdout, "  - REPAIRED: node "+full("node5")+": ") {
		t.Errorf("%s", run.Stdout)
	}
	w.clean()
}

// TestOpenToken: a join token is a notice, and no fault.
func TestOpenToken(t *testing.T) {
	w := open(t)
	master, err := w.awaitMaster()
	w.Check(err)
	_, err = w.Must(w.Ctx, 0, master, "gnt-node", "add", full("node9"), "--address", "192.0.2.9")
	w.Check(err)
	r, err := w.verify()
	w.Check(err)
	if !r.OK || len(r.all()) > 0 || !strings.Contains(strings.Join(r.Lines, "\n"), "NOTICE: a join token for "+full("node9")+" is valid until ") {
		t.Errorf("%+v", r)
	}
}
