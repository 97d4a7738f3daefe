package leader

import (
	"context"
	"fmt"
	"sync"

	"rolekey/cluster"
	"rolekey/masterd/access"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// This file queries the nodes that have more SSH keys than a reply can list. Only these nodes are sent
// the fingerprints that the master is looking for, which can amount to megabytes.

// soughtCache holds the result of access.ListSoughtKeys for one state, so that all reports share it.
type soughtCache struct {
	mu    sync.Mutex
	state *state.State
	keys  *rpc.SoughtKeys
}

// listSoughtKeys returns the keys to name to a node with a truncated reply. The keys are those of the
// current state, and must not be modified.
func (l *Leader) listSoughtKeys() *rpc.SoughtKeys {
	c := &l.access.sought
	c.mu.Lock()
	defer c.mu.Unlock()

	st := l.cfg.Raft.State()
	if c.state != st {
		c.state = st
		c.keys = access.ListSoughtKeys(l.observeAccess())
	}
	return c.keys
}

// fetchedReport is a node's access report, with the way in which it was obtained.
type fetchedReport struct {
	rpc.AccessReport
	sought *rpc.SoughtKeys // the keys that the request has named, or nil
}

// fetchReport fetches a node's access report. If the report is truncated, or if the node's last one was,
// it names the sought keys. If that request fails, the result is the ordinary report.
func (l *Leader) fetchReport(ctx context.Context, node cluster.NodeID, search rpc.AccessQuery, last *access.Report) (fetchedReport, error) {
	wasTruncated := last != nil && last.IsTruncated()
	if wasTruncated {
		if r, ok := l.seekInReport(ctx, node, search); ok {
			return r, nil
		}
	}

	reply, err := l.fetchAccess(ctx, node, search)
	if err == nil && reply.IsTruncated() && !wasTruncated {
		if r, ok := l.seekInReport(ctx, node, search); ok {
			return r, nil
		}
	}
	return fetchedReport{AccessReport: reply}, err
}

func (l *Leader) seekInReport(ctx context.Context, node cluster.NodeID, search rpc.AccessQuery) (_ fetchedReport, ok bool) {
	keys := l.listSoughtKeys()
	request := rpc.AccessSoughtRequest{SoughtKeys: *keys, Again: search.Again, Offer: search.Keys, IsProof: search.IsProof}
	reply, err := l.cfg.Nodes.SeekInReport(ctx, node, request)
	return fetchedReport{AccessReport: reply, sought: keys}, err == nil
}

// FetchRootKeys asks a node for the lines in root's key files that Rolekey did not write. A reply without
// problems has all lines with revoked keys and with the keys of people, even if it is truncated.
func (l *Leader) FetchRootKeys(ctx context.Context, node cluster.NodeID) (rpc.RootKeysReply, error) {
	ordinary, err := l.cfg.Nodes.RootKeys(ctx, node)
	if err != nil || !ordinary.Truncated {
		return ordinary, err
	}

	reply, err := l.cfg.Nodes.SeekInRootKeys(ctx, node, *l.listSoughtKeys())
	if err != nil {
		return ordinary, nil // its problems say that it is truncated
	}

	if reply.LacksValid {
		reply.Problems = append(reply.Problems, fmt.Sprintf("more than %d lines have keys that the cluster knows", rpc.MaxRootKeys))
	}
	return reply, nil
}

// seekMachineKeys repeats the given questions to the nodes whose truncated reports may omit an own key of
// one of the given machines. A scan learns of such keys only while the nodes are already reporting.
func (l *Leader) seekMachineKeys(ctx context.Context, machines []cluster.NodeID, asked map[cluster.NodeID]access.Questions) {
	in := l.observeAccess()
	again := map[cluster.NodeID]access.Questions{}
	for id, q := range asked {
		for _, machine := range machines {
			if in.Nodes[id].Report.MissesKeys(in.RootKeys[machine].Files) {
				again[id] = q
			}
		}
	}

	if len(again) > 0 {
		l.askNodes(ctx, in, again)
		l.storeConfirmations(ctx)
	}
}
