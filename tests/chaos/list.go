package chaos

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/chaos/judge"
)

// entryJSON is an entry of the list of remaining access, as a user's script reads it.
type entryJSON struct {
	ID                               string
	Holder                           struct{ Kind, Name string }
	Credential, Node, Reason, Remedy string
	Keys                             []string
	Until                            *time.Time
}

// jobReply is a job, with its list in the form above.
type jobReply struct {
	wire.Job
	Remaining []entryJSON `json:"remaining"`
}

// convertEntries converts a list for the judge, with times since the start of the run.
func (r *Run) convertEntries(list []entryJSON) (entries []judge.Entry) {
	for _, e := range list {
		entry := judge.Entry{
			ID: e.ID, Holder: e.Holder.Kind + "/" + short(e.Holder.Name), Credential: e.Credential,
			Keys: e.Keys, Node: short(e.Node), Reason: e.Reason, Remedy: e.Remedy,
		}
		if e.Until != nil {
			entry.Until = new(e.Until.Sub(r.start))
		}
		entries = append(entries, entry)
	}
	return entries
}

// convertOutput converts the list in the output of a command about a register. A change of a person
// without a list says that nothing remains.
func (r *Run) convertOutput(list []entryJSON, register string) *judge.Output {
	if !strings.HasPrefix(register, "person/") && len(list) == 0 {
		return nil
	}
	return &judge.Output{Entries: r.convertEntries(list)}
}

// isMaster reports whether a node says that it is the master in office.
func isMaster(ctx context.Context, n Node) bool {
	var info wire.Info
	return call(ctx, n, request{verb: http.MethodGet, path: "/2/info", id: rpc.NewRequestID(), out: &info}) == nil && info.Rolekey.Ready
}

var errNoMaster = errors.New("no master answers")

// fetchList asks for the list. As in look, only the answer of the master counts.
func (c *client) fetchList(ctx context.Context) (l judge.Listing, err error) {
	n := c.world.Nodes()[c.master]
	l.Begin = c.world.Now()
	if !isMaster(ctx, n) {
		c.master = (c.master + 1) % c.plan.Nodes
		return l, errNoMaster
	}
	if l.Entries, err = c.fetchEntries(ctx, n); err == nil && !isMaster(ctx, n) {
		err = errNoMaster
	}
	l.End = c.world.Now()
	return l, err
}

func (c *client) fetchEntries(ctx context.Context, master Node) ([]judge.Entry, error) {
	if old, ok := c.world.(Release); ok {
		return old.CollectClaims(ctx, master, c.History())
	}
	var list struct{ Remaining []entryJSON }
	if no := call(ctx, master, request{verb: http.MethodGet, path: "/2/remaining", id: rpc.NewRequestID(), out: &list}); no != nil {
		return nil, no
	}
	return c.convertEntries(list.Remaining), nil
}

// readList fetches the list and records it.
func (c *client) readList(ctx context.Context) (judge.Listing, error) {
	l, err := c.fetchList(ctx)
	if err == nil {
		c.record.addListing(l)
	}
	return l, err
}

// awaitEmptyList applies a remedy to each entry until the list is empty, and records the last list.
// If that is not empty, the judge says so.
func (c *client) awaitEmptyList(ctx context.Context, remedy func(judge.Entry)) error {
	var last *judge.Listing
	err := c.within(recovery, func() error {
		l, err := c.readList(ctx)
		if err != nil {
			return err
		}
		last = &l
		open := slices.DeleteFunc(slices.Clone(l.Entries), func(e judge.Entry) bool { return e.Reason == judge.ReasonExpires })
		if len(open) == 0 {
			return nil
		}
		for _, e := range open {
			remedy(e)
		}
		c.world.Pause(time.Second)
		return errors.New("the list is not empty")
	})
	if last == nil {
		return err
	}
	last.Final = true
	c.record.addListing(*last)
	return nil
}
