package vcluster

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/internal/report/finding"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// readComparedStatus returns what noded status prints.
func (n *Node) readComparedStatus() (s rpc.LocalStatusReply) {
	n.c.must(n.local.Do(n.c.t.Context(), http.MethodGet, rpc.LocalStatus+"?compare=1", nil, &s))
	return s
}

var uselessAdvice = regexp.MustCompile("restart rolekey|--repair|redist-conf|noded trust")

// wantBlamed checks that the findings blame one clock with both times, and advise nothing useless.
func wantBlamed(t *testing.T, surface string, list finding.List, wrong *Node) {
	t.Helper()
	about := list.SelectCode(clocks.CodeWrong, clocks.CodeDiffer, "ENODETIME")
	if len(about) != 1 || !slices.Equal(about.ListNames(finding.KindNode), []string{string(wrong.Name)}) || !strings.Contains(about[0].Subjects[0].Detail, "when they show") {
		t.Errorf("%s does not blame %s alone: %+v", surface, wrong.Short(), list)
	}
	for _, f := range list {
		if uselessAdvice.MatchString(fmt.Sprint(f.Text, f.Remedies)) {
			t.Errorf("%s advises what cannot help: %+v", surface, f)
		}
	}
}

// TestEverySurfaceBlamesTheSameClock also covers the only voter, whose time all other nodes follow.
func TestEverySurfaceBlamesTheSameClock(t *testing.T) {
	suite.Require(t, suite.Slow)
	const lease, day = 20 * time.Second, 24 * time.Hour
	for _, row := range []struct {
		voters, node int
		step         time.Duration
	}{{1, 1, -45 * day}, {3, 1, time.Hour}, {1, 1, 365 * day}, {1, 3, 60 * day}, {3, 3, -time.Minute}} {
		t.Run(fmt.Sprint(row.voters, row.node, " ", row.step), func(t *testing.T) {
			suite.KeepInCI(t, row.step == -45*day || row.step == time.Hour)
			Run(t, 3, Options{Lease: lease, Pool: row.voters}, func(t *testing.T, c *Cluster) {
				for _, n := range c.Nodes {
					n.StepClock(50 * day) // virtual time begins in 2000, and no beacon is dated earlier
				}
				time.Sleep(lease)
				wrong := c.Node(row.node)
				wrong.StepClock(row.step)
				time.Sleep(2 * lease) // virtual time, in which leases end
				status, err := readJSON[wire.Status](c.Master(), "/2/status")
				c.must(err)
				wantBlamed(t, "status", status.Findings, wrong)
				found, _ := c.Do(Change{ID: opcode.ClusterVerify}).ListFindings()
				wantBlamed(t, "verify", found, wrong)
				wantBlamed(t, "noded status", wrong.readComparedStatus().Findings, wrong)
				for _, n := range c.Nodes {
					var reply rpc.CheckReply
					c.must(n.local.Do(t.Context(), http.MethodPost, rpc.LocalCheck, rpc.CheckRequest{}, &reply))
					wantBlamed(t, "noded check", clocks.SelectFindings(reply.Report), wrong)
					if fails := slices.ContainsFunc(reply.Findings, func(f rpc.CheckFinding) bool { return f.Check == "clock" }); fails != (n == wrong) {
						t.Errorf("noded check on %s: %+v", n.Short(), reply.Findings)
					}
				}
				wrong.StepClock(-row.step)
				c.Await(lease, func() error {
					if status, err = readJSON[wire.Status](c.Master(), "/2/status"); len(status.Findings.SelectCode(clocks.CodeWrong, "ENODETIME")) > 0 {
						return fmt.Errorf("a corrected clock is still blamed: %+v", status.Findings)
					}
					return err
				})
			})
		})
	}
}

func TestClocksAreComparedWithoutAMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		c.Partition(c.Node(1))
		defer c.Heal()
		wrong := c.Node(4)
		wrong.StepClock(time.Hour)
		defer wrong.StepClock(-time.Hour)
		began := time.Now()
		s := wrong.readComparedStatus()
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("a silent node delays the status by %s", took)
		}
		wantBlamed(t, "noded status", s.Findings, wrong)
		if !strings.Contains(s.Problem, "ago and is dated") || !strings.Contains(s.Problem, "this clock shows") {
			t.Errorf("no readings: %s", s.Problem)
		}
	})
}

// TestClockBeyondAllCertificatesIsNamed: the only voter, or another node, takes all certificates for expired.
func TestClockBeyondAllCertificatesIsNamed(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		readStatus := func() finding.List {
			status, err := readJSON[wire.Status](c.Master(), "/2/status")
			c.must(err)
			return status.Findings
		}
		for _, wrong := range []*Node{c.Node(3), c.Node(1)} {
			restartWithDate(6*year, wrong)
			c.Pass(c.opts.Lease)
			surfaces := map[string]finding.List{"status": readStatus(), "noded status": wrong.readComparedStatus().Findings}
			surfaces["verify"], _ = c.Do(Change{ID: opcode.ClusterVerify}).ListFindings()
			for name, list := range surfaces {
				about := fmt.Sprint(list.SelectCode(clocks.CodeWrong, clocks.CodeDiffer, "ENODETIME"))
				if !strings.Contains(about, string(wrong.Name)) || !strings.Contains(about, "shows "+wrong.now().UTC().Format(time.DateOnly)) {
					t.Errorf("%s lacks the date of %s: %+v", name, wrong.Short(), list)
				}
			}
			wrong.StepClock(-6 * year)
			c.Pass(2 * c.opts.Lease)
			if left := readStatus().SelectCode(clocks.CodeWrong, clocks.CodeDiffer, "ENODETIME", "ECLUSTERCERT"); len(left) > 0 {
				t.Errorf("after the correction of %s: %+v", wrong.Short(), left)
			}
		}
	})
}
