package chaos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/chaos/judge"
	"rolekey/tests/harness/waittest"
)

// Run is one run of a plan.
type Run struct {
	ctx    context.Context // ends all waits
	plan   *Plan
	world  World
	start  time.Time // of the cluster's clock
	record record
	keys   keyring
	thief  thief
	giving gate

	readding sync.Mutex // covers the following
	away     Node       // leaves the cluster, to join it again
	left     bool       // it has left

	power     powerFailures
	restored  []restored
	active    []activeFault
	slowDisks map[int]func() // ends the delay of a node
}

func newRun(ctx context.Context, p *Plan, w World) *Run {
	r := &Run{
		ctx: ctx, plan: p, world: w, start: time.Now().Add(-w.Now()),
		record: record{pending: map[int]string{}, steps: map[string]int{}}, keys: keyring{known: map[string]*Key{}},
	}
	r.record.history.Pool = p.Pool
	r.thief.Run = r
	r.slowDisks = map[int]func(){}
	return r
}

// Carry carries out a plan, and returns the history. The error says why there is none.
func Carry(ctx context.Context, p *Plan, w World) (*Run, error) {
	r := newRun(ctx, p, w)
	root := r.client(0)
	if err := root.prepare(ctx); err != nil {
		return r, fmt.Errorf("prepare: %w", err)
	}
	var clients sync.WaitGroup
	for i := range p.Clients {
		c := r.client(i + 1)
		clients.Go(func() { c.work(ctx) })
	}
	r.disturb(ctx)
	clients.Wait()
	r.thief.wait()
	err := root.demandProgress(ctx)
	r.endFaults(func(activeFault) bool { return true })
	if err != nil {
		return r, fmt.Errorf("a majority of the voters is healthy, and a removal fails: %w", err)
	}
	return r, root.finish(ctx)
}

// Actors of a run, each with choices of its own. Clients have the numbers from 0.
const (
	actorFaults = 1000 + iota
	actorThief
	actorEvents
	actorConditions
)

func (r *Run) client(number int) *client {
	return &client{Run: r, number: number, dice: r.plan.dice(number + 1)}
}

// History returns what was recorded.
func (r *Run) History() *judge.History { return &r.record.history }

// Steps counts commands, readings, calls and faults.
func (r *Run) Steps() (total int, each map[string]int) {
	for _, n := range r.record.steps {
		total += n
	}
	return total, r.record.steps
}

// Notes lists the faults, for people.
func (r *Run) Notes() []string { return r.record.notes }

// offered describes what the nodes' services get. All of them check certificates, and read their
// files for each connection, so no rotation must wait for root.
const offered = `
[authority.services]
` + renewSetting + `
[grant.web]
to = ["all"]
certificate = "services"
use = ["server", "client"]
[grant.db]
to = ["tag:db"]
certificate = "services"
use = ["server", "client"]
`

// renewSetting is left out for a Release, which knows no other way.
const renewSetting = `renew = "automatic"`

// prepare describes the grants, and notes the values of all registers.
func (c *client) prepare(ctx context.Context) error {
	if err := c.setFailoverBy(ctx); err != nil {
		return err
	}

	text := offered
	if _, old := c.world.(Release); old {
		text = strings.Replace(text, renewSetting, "", 1)
	}
	q := request{verb: http.MethodPut, path: "/2/grants", id: rpc.NewRequestID(), in: wire.GrantsPut{Text: text}, out: &wire.GrantsPlan{}}
	if no := c.ask(ctx, &q); no != nil {
		return no
	}
	if err := c.within(patience, func() error {
		if !c.look(ctx, "") {
			return errors.New("no master answers")
		}
		return nil
	}); err != nil {
		return err
	}
	h := &c.record.history
	h.Start, h.Looks = h.Looks[0].Values, nil
	return c.readSettings(ctx)
}

// readSettings notes the leases, which bound what nodes accept without news.
func (c *client) readSettings(ctx context.Context) error {
	var info wire.Info
	q := request{verb: http.MethodGet, path: "/2/info", id: rpc.NewRequestID(), out: &info}
	if no := c.ask(ctx, &q); no != nil {
		return no
	}
	h := &c.record.history
	h.Lease = time.Duration(info.Rolekey.LeaseSeconds) * time.Second
	h.SSHLease = time.Duration(info.Rolekey.PeopleLease) * time.Second // the longest
	return nil
}

// within repeats something until it works.
func (r *Run) within(limit time.Duration, try func() error) error {
	_, err := waittest.Wait{Limit: limit, Every: r.plan.allowForDisks(100 * time.Millisecond)}.Poll(r.ctx, try)
	return err
}

// disturb causes the faults, and copies and tries keys meanwhile.
func (r *Run) disturb(ctx context.Context) {
	dice, next := r.plan.dice(actorFaults), time.Duration(0)
	for r.world.Now() < r.plan.Length && ctx.Err() == nil {
		now := r.world.Now()
		r.endFaults(func(f activeFault) bool { return now >= f.until })
		if now >= next && len(r.plan.Faults) > 0 {
			f := r.plan.fault(dice)
			if end := r.inflict(ctx, f); end != nil {
				r.record.note(fmt.Sprintf("%9.3f %s", now.Seconds(), f), "faults")
				r.active = append(r.active, activeFault{f, now + f.For, end})
			} else {
				r.record.note(fmt.Sprintf("%9.3f %s: this machine cannot cause it", now.Seconds(), f), "faults left out")
			}
			next = now + time.Duration(dice.IntN(5000))*time.Millisecond
		}

		// Slow disks allow few commands, so they begin late. In worlds without that fault, a restart would end them.
		if now > r.plan.Length*2/3 && slices.Contains(r.plan.Faults, slowSyncs) {
			r.slowDownDisks()
		}

		r.caughtUp()
		r.thief.step(ctx)
		if dice.IntN(40) == 0 {
			r.foreign(pick(dice, r.world.Nodes()))
		}
		r.world.Pause(time.Duration(50+dice.IntN(200)) * time.Millisecond)
	}
	r.healMajority()
}

func (r *Run) inflict(ctx context.Context, f Fault) (end func()) {
	if f.Kind == Restore {
		return r.restore(ctx, f)
	}
	return r.inflictAndCheck(f)
}

// foreign writes a line of an administrator into a node's authorized_keys.
func (r *Run) foreign(n Node) {
	k := r.keys.make("foreign")
	line := k.formatPublic() + " " + k.ID
	if appendKeyLine(n, line) == nil { // the node's disk may refuse it
		r.record.history.Lines = append(r.record.history.Lines, judge.Line{Node: n.Short(), Text: line, At: r.world.Now()})
	}
}

// recovery is how long a cluster may take to recover when all faults have ended.
const recovery = 3 * time.Minute

// finish waits until the cluster has recovered, brings all nodes back, and notes how it all ended.
func (c *client) finish(ctx context.Context) error {
	c.world.Heal()
	if err := c.within(recovery, func() error { return c.rejoin(ctx) }); err != nil {
		return err
	}
	if err := c.addAgain(ctx); err != nil {
		return err
	}
	var last map[string]string
	if err := c.within(recovery, func() error {
		if !c.look(ctx, "role") {
			return errors.New("there is no master")
		}
		looks := c.record.history.Looks
		last = looks[len(looks)-1].Values
		return nil
	}); err != nil {
		return err
	}
	for _, n := range c.world.Nodes() {
		if last["role/"+n.Short()] == judge.Offline {
			if err := c.insist(ctx, role(n, judge.Online)); err != nil {
				return err
			}
		}
	}
	if err := c.within(recovery, c.world.Check); err != nil {
		return fmt.Errorf("the cluster has not recovered: %w", err)
	}
	if err := c.awaitEmptyList(ctx, func(judge.Entry) {}); err != nil {
		return err
	}
	if err := c.end(ctx); err != nil {
		return err
	}
	return c.judgePowerFailures(ctx)
}

// insist repeats a command until it succeeds.
func (c *client) insist(ctx context.Context, what command) error {
	return c.within(recovery, func() error {
		if c.do(ctx, what) != judge.Done {
			return errors.New(c.record.last())
		}
		return nil
	})
}

// end reads the registers, the jobs and the nodes' files for the last time.
func (c *client) end(ctx context.Context) error {
	var jobs []wire.JobHead
	read := false
	if err := c.within(patience, func() error {
		q := request{verb: http.MethodGet, path: "/2/jobs?bulk=1", id: rpc.NewRequestID(), out: &jobs}
		if no := c.ask(ctx, &q); no != nil {
			return no
		}
		if !c.look(ctx, "") {
			return errors.New("no master answers")
		}
		read = true
		return unfinished(jobs) // the cluster begins some by itself
	}); err != nil && !read {
		return err
	}
	h := &c.record.history
	for _, j := range jobs {
		promoted, err := c.listPromoted(ctx, j.ID)
		if err != nil {
			return err
		}
		h.Jobs = append(h.Jobs, judge.Job{
			ID: j.ID, Status: j.Status, Ended: answerOf(j.Status) != judge.Unknown, Text: strings.Join(j.Summary, ", "),
			Promoted: promoted,
		})
	}
	c.record.resolve(jobs, c.world.Now())
	// Services get their files some moments after the map. If it takes longer, the judge says so.
	if err := c.within(patience, c.ends); err != nil && len(h.Ends) < c.plan.Nodes {
		return err
	}
	return nil
}

// listPromoted returns the nodes whose promotion a job announces.
func (c *client) listPromoted(ctx context.Context, id int64) (nodes []string, err error) {
	var job wire.Job
	q := request{verb: http.MethodGet, path: fmt.Sprintf("/2/jobs/%d", id), id: rpc.NewRequestID(), out: &job}
	if no := c.ask(ctx, &q); no != nil {
		return nil, no
	}
	for _, name := range job.Findings.SelectCode(textform.CodePromotion).ListNames(finding.KindNode) {
		nodes = append(nodes, short(name))
	}
	return nodes, nil
}

func unfinished(jobs []wire.JobHead) error {
	for _, j := range jobs {
		if answerOf(j.Status) == judge.Unknown {
			return fmt.Errorf("job %d is %s", j.ID, j.Status)
		}
	}
	return nil
}

// summary says in one line what a run did.
func (r *Run) summary() string {
	total, each := r.Steps()
	text := fmt.Sprintf("%d steps:", total)
	for _, what := range slices.Sorted(maps.Keys(each)) {
		text += fmt.Sprintf(" %d %s,", each[what], what)
	}
	return strings.TrimSuffix(text, ",")
}

func pick[T any](d *rand.Rand, list []T) T { return list[d.IntN(len(list))] }
