package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// patience is the time limit for every wait.
const patience = 20 * time.Second

// teller runs the demo and counts the results.
type teller struct {
	c    *kit.Cluster
	out  io.Writer
	work string // for the attacker's files
	up   time.Duration

	sshNotice string // why the cluster has no sshd; empty if it has

	master string // the node on which administrators work now
	loot   map[string]*kit.Loot

	passed, failed, skipped int
	noPartitions            bool // a claim was skipped for lack of them
}

func newTeller(ctx context.Context, dir string, out io.Writer) (*teller, error) {
	c, err := kit.Open(ctx, dir)
	if err != nil {
		return nil, err
	}
	work, err := os.MkdirTemp("", "rolekey-demo-")
	if err != nil {
		return nil, fmt.Errorf("make directory for loot: %w", err)
	}
	t := &teller{c: c, out: out, work: work, loot: map[string]*kit.Loot{}}
	t.master, _, err = c.AwaitMaster(ctx, patience, "")
	return t, err
}

// errSkip means that this machine cannot show a claim.
var errSkip = errors.New("skipped")

func skipf(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{errSkip}, args...)...)
}

// claim runs a check and prints one line with the value that the check returns.
func (t *teller) claim(text string, check func() (string, error)) bool {
	seen, err := check()
	switch {
	case errors.Is(err, errSkip):
		t.skipped++
		t.line("SKIP", text, strings.TrimPrefix(err.Error(), errSkip.Error()+": "))
		return false
	case err != nil:
		t.failed++
		t.line("FAIL", text, join(seen, oneLine(err)))
		return false
	}
	t.passed++
	t.line("PASS", text, seen)
	return true
}

// claimWithSSH is claim for a check that needs sshd.
func (t *teller) claimWithSSH(text string, check func() (string, error)) {
	if !t.hasSSH() {
		check = func() (string, error) { return "", skipf("there is no sshd") }
	}
	t.claim(text, check)
}

func (t *teller) hasSSH() bool { return t.sshNotice == "" }

func join(seen, trouble string) string {
	if seen == "" {
		return trouble
	}
	return seen + "; " + trouble
}

func oneLine(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }

// column is the column of the measured values, if the text is short enough.
const column = 68

func (t *teller) line(verdict, text, seen string) {
	if seen == "" {
		fmt.Fprintf(t.out, "  %s  %s\n", verdict, text)
		return
	}
	fmt.Fprintf(t.out, "  %s  %-*s  %s\n", verdict, column, text, seen)
}

// end prints how many claims passed, failed and were skipped, and returns the exit code.
func (t *teller) end() int {
	if t.noPartitions {
		fmt.Fprintln(t.out, "Network partitions were not tried. To try them, install iproute2, and run the demo as root")
		fmt.Fprintln(t.out, "outside a container, or as a user who may create user namespaces.")
	}
	fmt.Fprint(t.out, t.sshNotice)
	fmt.Fprintf(t.out, "%d passed, %d failed", t.passed, t.failed)
	if t.skipped > 0 {
		fmt.Fprintf(t.out, ", %d skipped", t.skipped)
	}
	fmt.Fprintln(t.out)
	if t.failed > 0 || t.passed == 0 {
		return 1
	}
	return 0
}

// ms formats a duration for the claims.
func ms(d time.Duration) string {
	return fmt.Sprintf("%d ms", d.Round(time.Millisecond).Milliseconds())
}

// node returns a node, which must exist.
func (t *teller) node(ctx context.Context, name string) (lab.Node, error) { return t.c.Node(ctx, name) }

// rob copies a node's whole disk.
func (t *teller) rob(ctx context.Context, as, name string) (*kit.Loot, error) {
	n, err := t.c.Node(ctx, name)
	if err != nil {
		return nil, err
	}
	l, err := kit.Steal(n)
	if err != nil {
		return nil, err
	}
	t.loot[as] = l
	return l, nil
}

// everywhere runs a check for each node until one fails, and counts the successes.
func everywhere(nodes []lab.Node, check func(lab.Node) error) (int, error) {
	done := 0
	for _, n := range nodes {
		if err := check(n); err != nil {
			return done, fmt.Errorf("%s: %w", n.Short(), err)
		}
		done++
	}
	return done, nil
}
