package roles

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

//testsum:alone these tests start real daemons
//testsum:noquick

func TestMain(m *testing.M) {
	lab.Main(nil)
	os.Exit(m.Run())
}

// site is a cluster of one test.
type site struct {
	*kit.World
	master string
}

func startSite(t *testing.T, cfg lab.Config) *site {
	suite.Require(t, suite.Slow)
	checkout.RequireSSHD(t)
	t.Parallel()
	up, err := lab.Up(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx := context.Background()
	t.Cleanup(func() {
		if err := up.Down(ctx); err != nil {
			t.Error(err)
		}
	})
	s := &site{World: kit.OpenWorld(ctx, t, up.Dir(), 2*time.Minute)}
	s.WaitUntilIdle()
	s.master = s.FindMaster()
	return s
}

// runScript runs commands on the master, which must succeed. It returns all their output.
func (s *site) runScript(script string) string {
	s.T.Helper()
	r := s.WantExit(0, s.master, "sh", "-ec", script)
	return r.Stdout + r.Stderr
}

// listCandidates returns the candidates in the newest map, sorted.
func (s *site) listCandidates() (names []string) {
	s.T.Helper()
	m, err := s.ReadMap(s.Ctx, s.master)
	s.Check(err)
	for _, c := range m.Candidates {
		names = append(names, shortenName(c.Name))
	}
	slices.Sort(names)
	return names
}

// listGained returns the candidates that are not among the earlier ones.
func listGained(before, after []string) []string {
	return slices.DeleteFunc(slices.Clone(after), func(name string) bool { return slices.Contains(before, name) })
}

func shortenName(name string) string { return strings.TrimSuffix(name, ".example") }

// listAnnounced returns the nodes for which a text has the sentence of a promotion, sorted.
func listAnnounced(text, verb string) (names []string) {
	for line := range strings.Lines(text) {
		start, isSentence := strings.CutSuffix(line, ": it may call every node, log in there as root, and become the master\n")
		if _, name, ok := strings.Cut(start, verb+" "); ok && isSentence {
			names = append(names, shortenName(name))
		}
	}
	slices.Sort(names)
	return names
}
