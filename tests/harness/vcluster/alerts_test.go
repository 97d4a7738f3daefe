package vcluster

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"rolekey/internal/report/readiness"
	"rolekey/masterd/opcode"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// TestMachineInNoClusterRaisesNoAlert evaluates all shipped rules on what both daemons serve before a
// machine has joined and after it has left. The machine is scraped alone and beside the cluster, with all
// metrics and with only the public ones.
func TestMachineInNoClusterRaisesNoAlert(t *testing.T) {
	suite.Require(t, suite.Slow)
	var cases []alertCase
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		left := c.Node(2)
		c.Must(Remove(left))
		c.Await(Limit, func() error {
			return left.local.Do(t.Context(), http.MethodPost, rpc.LocalLeave, rpc.LeaveRequest{Certain: true}, nil)
		})
		spare := c.Machine()
		c.Pass(time.Minute)

		samples := c.scrapeAll()
		members := selectSamples(samples, `instance="node[134]:`)
		for _, n := range []*Node{left, spare} {
			all := selectSamples(samples, `instance="`+n.Short()+`:`)
			public := selectSamples(all, `^rolekey_map_(epoch|version|fresh)\{`)
			if len(public) != 6 {
				t.Fatalf("%s serves the public metrics %q, want three of each daemon", n.Short(), public)
			}

			cases = append(cases,
				alertCase{name: n.Short() + " alone", samples: all},
				alertCase{name: n.Short() + " alone, public", samples: public},
				alertCase{name: n.Short() + " beside the cluster", samples: slices.Concat(members, all)},
				alertCase{name: n.Short() + " beside the cluster, public", samples: slices.Concat(members, public)},
			)
		}
	})
	checkAlerts(t, cases)
}

// selectSamples returns the samples that match the regular expression pattern.
func selectSamples(samples []string, pattern string) []string {
	wanted := regexp.MustCompile(pattern)
	return slices.DeleteFunc(slices.Clone(samples), func(s string) bool { return !wanted.MatchString(s) })
}

// TestTimesOfLastVerifyAndBackup: only the master exports the two times, and only while it knows them.
func TestTimesOfLastVerifyAndBackup(t *testing.T) {
	const verifyTime, backupTime = "rolekey_last_verify_timestamp_seconds", "rolekey_last_backup_timestamp_seconds"
	Run(t, 3, Options{}, func(_ *testing.T, c *Cluster) {
		c.Do(Change{ID: opcode.ClusterVerify, DryRun: true})
		c.must(c.checkTimestamp(verifyTime, time.Time{}))
		c.must(c.checkTimestamp(backupTime, time.Time{}))

		verified := c.Do(Change{ID: opcode.ClusterVerify}).End
		c.must(c.checkTimestamp(verifyTime, verified))

		c.Pass(time.Minute)
		first := c.Master()
		saved := first.recordBackup()
		c.must(c.checkTimestamp(backupTime, saved))

		// The next master knows the verify from the state, but the backup only from the node that made it.
		first.Stop()
		c.Await(Limit, func() error { return c.checkTimestamp(verifyTime, verified) })
		c.must(c.checkTimestamp(backupTime, time.Time{}))

		first.Start()
		c.Await(Limit, func() error { return c.checkTimestamp(backupTime, saved) })
	})
}

// checkTimestamp returns nil if the master's masterd, and no other daemon, exports metric with the value
// want. If want is zero, no daemon may export metric.
func (c *Cluster) checkTimestamp(metric string, want time.Time) error {
	master, err := c.one()
	if err != nil {
		return err
	}

	var wanted []string
	if !want.IsZero() {
		value := strconv.FormatFloat(float64(want.Unix()), 'g', -1, 64)
		wanted = []string{addInstance(metric+" "+value, master.Short()+":1815")}
	}
	if got := selectSamples(c.scrapeAll(), "^"+metric); !slices.Equal(got, wanted) {
		return fmt.Errorf("the daemons export %q, want %q", got, wanted)
	}
	return nil
}

// recordBackup makes a backup on n and records it, as gnt-cluster backup does. It returns the time of
// the backup.
func (n *Node) recordBackup() time.Time {
	id, err := NewIdentity()
	n.c.must(err)
	masterd := rpc.NewLocalClient(n.DialMasterd)
	defer masterd.Close()

	var about rpc.BackupReply
	req := rpc.BackupRequest{Recipients: []string{id.Recipient().String()}}
	n.c.must(masterd.Stream(n.c.t.Context(), http.MethodPost, rpc.LocalBackup, req, &about, io.Discard))
	n.c.must(masterd.Do(n.c.t.Context(), http.MethodPost, readiness.NotePath, about.Note, nil))
	return about.Note.Time
}
