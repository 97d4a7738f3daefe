package judge

import (
	"fmt"
	"strings"
	"time"
)

// revoked finds calls that a node accepted although the credential had been revoked, and the node
// had confirmed that or its trust had ended.
//
// A credential is revoked by the first command that takes away what it belongs to, if that command
// began after somebody copied the credential. A later command may give the role back, but with
// other keys. What the command listed as remaining is left to the rules about that list.
func revoked(h *History) (faults []Fault) {
	by, told := map[string]*Credential{}, map[*Op]bool{}
	for i := range h.Credentials {
		by[h.Credentials[i].ID] = &h.Credentials[i]
	}
	for _, call := range h.Calls {
		c := by[call.Credential]
		if !call.Accepted || c == nil || isAnnounced(h.Dismissed, c, &call) {
			continue
		}
		for i := range h.Ops {
			op := &h.Ops[i]
			if !takes(op, c) || told[op] || h.isExcused(op, c, &call) {
				continue
			}
			if end, ever := h.catchUp(op, &call); ever && call.Begin > end {
				told[op] = true // one example is enough
				faults = append(faults, Fault{
					Text:    fmt.Sprintf("%s accepted %s of %s by %s at %.3f, %.3f s after the bound", call.Node, c.ID, c.Key, call.Way, call.Begin.Seconds(), (call.Begin - end).Seconds()),
					Extract: append([]string{fmt.Sprintf("%9.3f            copied %s", c.Taken.Seconds(), c.ID), op.String(), "all commands about it:"}, about(h, op.Key)...),
				})
				break
			}
		}
	}
	return faults
}

// isExcused reports whether a command that revoked a credential sets no bound for a call.
func (h *History) isExcused(op *Op, c *Credential, call *Call) bool {
	return h.isReopened(op.Begin, call) || op.Output != nil && isAnnounced(op.Output.Entries, c, call) ||
		strings.HasPrefix(op.Key, "person/") && !h.isAbout(op, c)
}

// isAbout reports whether a command must account for a credential that it takes. A person's removal
// must for all earlier keys. Other commands need not if the credential may have been revoked before.
func (h *History) isAbout(op *Op, c *Credential) bool {
	if strings.HasPrefix(op.Key, "person/") && op.Value == "" {
		return true
	}
	for i := range h.Ops {
		o := &h.Ops[i]
		if o != op && o.Key == c.Key && o.Value != c.Value && o.Answer != Failed && o.Begin < op.End && (o.Answer == Unknown || o.End > c.Taken) {
			return false
		}
	}
	return true
}

// takes reports whether a command has certainly revoked a credential.
func takes(op *Op, c *Credential) bool {
	if op.Key != c.Key || op.Answer != Done || op.Begin <= c.Taken || op.Value == c.Value {
		return false
	}
	if strings.HasPrefix(op.Key, "role/") {
		return op.Value == Regular || op.Value == Returned || op.Value == Offline || op.Value == Drained || op.Value == Leaving
	}
	return true
}

// bound returns when the node must refuse what a command revoked; ever is false if it need not.
func bound(h *History, op *Op, call *Call) (end time.Duration, ever bool) {
	for _, l := range op.Late {
		if l.Node != call.Node {
			continue
		}
		until := map[string]*time.Duration{RPC: l.RPC, SSH: l.SSH, Service: l.Service}[call.Way]
		if until == nil {
			return 0, false
		}
		return max(op.End, *until), true
	}
	if !maybeOffline(h, call.Node, op) {
		return op.End, true
	}
	// The cluster does not talk to offline nodes, nor count them.
	switch call.Way {
	case RPC:
		return op.End + h.Lease, true
	case SSH:
		return op.End + h.SSHLease, true
	}
	return 0, false
}

// maybeOffline reports whether a node may have been offline while a command ran. It was certainly
// not if it was not at the start, and if a command that brought it back lies between each that set
// it offline and this one.
func maybeOffline(h *History, node string, during *Op) bool {
	key := "role/" + node
	off := h.Start[key] == Offline
	var last time.Duration // when the latest command ended that set it offline
	for i := range h.Ops {
		if op := &h.Ops[i]; op.Key == key && (op.Value == Offline || op.Value == Leaving) && op.Answer != Failed && op.Begin < during.End {
			if off = true; op.Answer == Unknown || op.End > during.Begin {
				return true
			}
			last = max(last, op.End)
		}
	}
	if !off {
		return false
	}
	for i := range h.Ops {
		op := &h.Ops[i]
		back := op.Value == Online || op.Value == Returned || op.Value == Candidate || op.Value == Drained || op.Value == Joined
		if op.Key == key && back && op.Answer == Done && op.Begin >= last && op.End <= during.Begin {
			return false
		}
	}
	return true
}
