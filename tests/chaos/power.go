package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/chaos/judge"
)

// powerFailures records the power failures of a run.
type powerFailures struct {
	count  int
	losses []error // one for each line of an administrator that was lost
}

// inflictAndCheck begins a fault. For a power failure, it adds a line to each known_hosts first, and
// records which of the administrator's lines are missing afterwards.
func (r *Run) inflictAndCheck(f Fault) (end func()) {
	if f.Kind != Reboot && f.Kind != blackout {
		return r.world.Inflict(f)
	}

	r.power.count++
	for _, n := range r.world.Nodes() {
		_ = appendLine(n.Machine().KnownHosts(), fmt.Sprintf("# before power failure %d", r.power.count)) // the disk may refuse it
	}

	before := r.listForeignLines()
	end = r.world.Inflict(f)
	after := r.listForeignLines()

	for _, line := range before {
		if !slices.Contains(after, line) {
			r.power.losses = append(r.power.losses, fmt.Errorf("%s has lost the line %q in a power failure", line.Node, line.Text))
		}
	}
	return end
}

// listForeignLines returns the lines in root's SSH files on all nodes that Rolekey did not write.
func (r *Run) listForeignLines() (lines []judge.Line) {
	for _, n := range r.world.Nodes() {
		for _, path := range []string{n.Machine().AuthorizedKeys(), n.Machine().KnownHosts()} {
			text, _ := os.ReadFile(path) // a missing file has no lines
			inBlock := false
			for line := range strings.Lines(string(text)) {
				inBlock = strings.HasPrefix(line, "# BEGIN ROLEKEY") || (inBlock && !strings.HasPrefix(line, "# END ROLEKEY"))
				isOurs := inBlock || strings.Contains(strings.ToLower(line), "rolekey")
				if !isOurs && strings.Trim(line, "# \n") != "" {
					lines = append(lines, judge.Line{Node: n.Short(), Text: line})
				}
			}
		}
	}
	return lines
}

// judgePowerFailures fails if a power failure has taken a line of an administrator, or if verify does
// not become clean without a repair. All faults must have ended.
func (c *client) judgePowerFailures(ctx context.Context) error {
	if c.power.count == 0 {
		return nil
	}

	err := c.within(recovery, func() error {
		err := c.checkVerify(ctx)
		if err != nil {
			c.world.Pause(5 * time.Second)
		}
		return err
	})
	return errors.Join(append(c.power.losses, err)...)
}

// checkVerify runs verify, and returns its errors.
func (c *client) checkVerify(ctx context.Context) error {
	var id int64
	if no := c.ask(ctx, &request{verb: http.MethodPost, path: "/2/verify", id: rpc.NewRequestID(), out: &id}); no != nil {
		return no
	}
	c.follow(ctx, id, &judge.Op{})

	var job wire.Job
	if no := c.ask(ctx, &request{verb: http.MethodGet, path: fmt.Sprintf("/2/jobs/%d", id), id: rpc.NewRequestID(), out: &job}); no != nil {
		return no
	}
	if answerOf(job.Status) != judge.Done && len(job.Findings) == 0 {
		return fmt.Errorf("verify has no result: job %d is %s", id, job.Status)
	}

	// Random demotions can leave the candidate pool too small, a recovery can overrule maps, and virtual
	// nodes have no sshd.
	expected := []finding.Code{"ECLUSTERCFG", "overruled"}
	if c.world.Nodes()[0].Machine().SSHPort == 0 {
		expected = append(expected, "ENODESSH", "sshd-refuses")
	}

	var errs []error
	for _, f := range job.Findings {
		if f.Severity == finding.Error && !slices.Contains(expected, f.Code) {
			errs = append(errs, fmt.Errorf("verify after a power failure: %s: %v: %s", f.Code, f.Subjects, f.Text))
		}
	}
	return errors.Join(errs...)
}
