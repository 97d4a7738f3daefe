package faults

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/paths"
	"rolekey/tests/harness/lab"
)

// How a fault is put right.
const (
	byRepair = "``--repair``"
	byRemedy = "the printed remedy"
	byBoth   = "``--repair`` and the printed remedy"
	byItself = "the cluster by itself"
)

// fault is one thing that can be wrong with a running cluster.
type fault struct {
	name string
	node string // short name of the node that it is on; empty: the cluster
	says []say  // all findings that verify must report; the table shows the first code
	cure string

	// alone is the reason why no other fault may be on the same node at the same time.
	alone string
	// heals means that noded checks this regularly, and may repair it before --repair
	// does. quick means that it may even do so before verify.
	heals, quick bool
	// rekeyed means that the master may give the candidate new keys before verify or --repair
	// looks: it asks for them once a minute, and after they have changed.
	rekeyed bool
	// asRoot means that the fault needs root.
	asRoot bool
	// strict means that the fault needs an sshd with StrictModes.
	strict bool

	inject func(w *world) error
	remedy func(w *world, f finding) error // does what the printed remedy of the first finding says
}

// Why a fault is alone on its node.
const (
	silent    = "noded answers nothing about the node"
	restarted = "it starts a daemon of the node anew, which puts right what others inject, and ends what they hold"
	rewritten = "its cure replaces what others inject"
)

// say is a finding that a fault causes.
type say struct {
	code string
	node string // short name; empty: the cluster; anyNode: whoever notices
	text string // part of what it says
	warn bool   // it is a warning
	may  bool   // it may be missing
}

const anyNode = "*"

func (s say) is(x finding) bool {
	return s.code == x.Code && (s.node == anyNode || x.Name == full(s.node)) && s.warn == (x.Level == "WARNING") && strings.Contains(x.Text, s.text)
}

// is reports whether a finding is about this fault.
func (f fault) is(x finding) bool {
	return slices.ContainsFunc(f.says, func(s say) bool { return s.is(x) })
}

// first is the finding that the table names, of a report.
func (f fault) first(r *report) (finding, bool) {
	for _, x := range r.all() {
		if f.says[0].is(x) {
			for _, cause := range r.Findings {
				for _, remedy := range cause.Remedies {
					if remedy.Command != "" && strings.Contains(x.Remedy, remedy.Command) {
						x.commands = append(x.commands, remedy)
					}
				}
			}
			return x, true
		}
	}
	return finding{}, false
}

// isGone reports whether a report shows nothing but the other faults.
func (f fault) isGone(r *report, faults []fault) bool {
	return r != nil && !slices.ContainsFunc(r.all(), func(x finding) bool {
		return !slices.ContainsFunc(faults, func(o fault) bool { return o.name != f.name && o.is(x) })
	})
}

func full(short string) string {
	if short == "" {
		return "None"
	}
	return short + "." + lab.Domain
}

// judge compares a report with the expected findings of the faults. None may be missing,
// and there must be no others.
func judge(r *report, faults []fault) error {
	var errs []error
	for _, x := range r.all() {
		if !slices.ContainsFunc(faults, func(f fault) bool { return f.is(x) }) {
			errs = append(errs, fmt.Errorf("also reported: %s %s %s: %s", x.Level, x.Code, x.Name, x.Text))
		}
		if x.Remedy == "" {
			errs = append(errs, fmt.Errorf("no remedy for: %s", x.Text))
		}
	}
	for _, f := range faults {
		for _, s := range f.says {
			if !s.may && !f.quick && !slices.ContainsFunc(r.all(), s.is) {
				errs = append(errs, fmt.Errorf("not reported of %q: %+v", f.name, s))
			}
		}
	}
	return errors.Join(errs...)
}

func (w *world) layout(name string) paths.Layout { return paths.Layout{Root: w.FindNode(name).Root} }

func appendTo(path, text string) error {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

func copyFile(from, to string) error {
	b, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, b, 0o600)
	}
	return err
}

// started starts what does not run on a node, as the remedy says.
func (w *world) started(node, unit string, f finding) error {
	if !strings.Contains(f.Remedy, "systemctl restart "+unit) {
		return fmt.Errorf("remedy %q does not name %s", f.Remedy, unit)
	}
	return w.Start(w.Ctx, node)
}

// restarted ends a daemon of a node, which may hang, and starts it.
func (w *world) restarted(node, daemon string) error {
	return errors.Join(w.Kill(w.Ctx, node, daemon), w.Start(w.Ctx, node))
}

// asSaid runs the first command in the remedy that begins with the given text, on the
// master. It adds the option that skips questions.
func (w *world) asSaid(f finding, begins string) error {
	for _, remedy := range f.commands {
		if strings.HasPrefix(remedy.Command, begins) {
			return w.command(0, strings.Fields(remedy.Command)...)
		}
	}
	return fmt.Errorf("remedy %q has no command %q", f.Remedy, begins)
}

// command runs a command on the master, which must end with the code. If faults are combined,
// another one may keep a node from confirming the change, which is exit code 3 instead of 0.
func (w *world) command(code int, args ...string) error {
	if slices.Contains([]string{"renew-crypto", "accept-host-keys"}, args[1]) {
		args = append(args, "-f")
	}
	master, err := w.awaitMaster()
	if err != nil {
		return err
	}
	r, err := w.Sh(w.Ctx, master, args...)
	if err == nil && (code != 0 || r.Code != 3 || !w.combined) {
		err = r.Want(code)
	}
	return err
}

// editor has a file open for writing, as editors and configuration managers do
// that write in place: noded waits until it has closed it.
func (w *world) editor(path string, change func(text string) string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	w.T.Cleanup(func() { _ = f.Close() }) // it may be closed
	w.edited[path] = f
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err = f.WriteAt([]byte(change(string(text))), 0)
	return err
}

// quit ends the editor.
func (w *world) quit(path string) error { return w.edited[path].Close() }

// TestJudge: judge must also find differences.
func TestJudge(t *testing.T) {
	f := fault{name: "x", says: []say{{code: "C", node: "node4", text: "abc"}, {code: "D", node: anyNode, may: true}}}
	good := finding{Level: "ERROR", Code: "C", Name: full("node4"), Text: "x abc", Remedy: "r"}
	change := func(edit func(*finding)) *report {
		x := good
		edit(&x)
		return &report{Errors: []finding{x}}
	}
	if err := judge(change(func(*finding) {}), []fault{f}); err != nil {
		t.Error(err)
	}
	for what, r := range map[string]*report{
		"nothing": {}, "another code": change(func(x *finding) { x.Code = "E" }), "another node": change(func(x *finding) { x.Name = full("node5") }),
		"another text": change(func(x *finding) { x.Text = "y" }), "a warning": change(func(x *finding) { x.Level = "WARNING" }),
		"no remedy": change(func(x *finding) { x.Remedy = "" }), "noise": {Errors: []finding{good, {Level: "ERROR", Code: "F", Remedy: "r"}}},
	} {
		if judge(r, []fault{f}) == nil {
			t.Errorf("%s passes", what)
		}
	}
}
