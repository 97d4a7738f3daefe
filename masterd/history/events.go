package history

import (
	"strconv"

	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
)

// BuildEvents returns the audit events of a command that the caller has requested. Each event fits into a line
// of the log. The result depends only on the arguments, so all candidates build the same events. A panic is
// returned as an error.
func BuildEvents(c ops.Commit, caller audit.Caller) (list []audit.Event, err error) {
	err = task.ContainFunc(func() {
		for _, e := range describeCommand(c) {
			own := e.Caller
			e.Caller = caller
			e.PeerNode = own.PeerNode
			if e.Act == audit.RevokedKeyUsed {
				e.Person = own.Person // the holder of the key
			}
			list = append(list, splitEvent(e)...)
		}
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}

// mayHaveEvents returns false for the frequent commands that have no events, without the cost of BuildEvents.
func mayHaveEvents(c ops.Commit) bool {
	switch b := c.Body.(type) {
	case state.JobUpdate:
		return b.Status.Ended()
	case state.Tick:
		return !c.Result.Version.IsZero()
	case state.RevocationsConfirm:
		return len(b.Uses) > 0
	}
	return true
}

// describeCommand returns the events of c, whatever their size. Package ops describes jobs and the operations
// that commit without a job. This package describes the commands that running jobs or the master itself issue.
func describeCommand(c ops.Commit) (list []audit.Event) {
	if !mayHaveEvents(c) {
		return nil
	}

	if c.IsDeclared() {
		list = c.BuildEvents()
	} else {
		list = describeUndeclared(c)
	}

	switch c.Kind {
	case state.KindAdmin, state.KindAdmins, state.KindRAPIAdmin, state.KindRAPIUser:
		list = append(list, describeEndedHoldings(c)...)
	}
	return list
}

func describeUndeclared(c ops.Commit) (list []audit.Event) {
	e := audit.Event{Act: audit.ChangeCommitted, Op: c.Kind, Version: c.Result.Version}
	switch b := c.Body.(type) {
	case state.AdminChange:
		return []audit.Event{describeAdminChange(c, b.Name)}
	case state.AdminsChange:
		for _, name := range b.ListNames() {
			list = append(list, describeAdminChange(c, name))
		}
		return list
	case state.RevocationsConfirm:
		return DescribeUses(listNewUses(c.Before, b.Uses))
	case state.OverruledReport:
		return append(ops.SpreadTargets(e, ops.ListNodeNames(c.Before, b.Heard), ","), describeReturned(c)...)
	case state.NarrowedRevoke:
		var services []string
		for _, s := range b.Services {
			services = append(services, s.Grant+" on "+string(c.Before.NameOf(s.Node)))
		}
		return ops.SpreadTargets(e, services, ", ")
	case state.GrantIssue:
		e.Target = string(c.Before.NameOf(b.Node))
		return append([]audit.Event{e}, describeIssue(c, b)...)
	}

	describeSingleChange(&e, c)
	return []audit.Event{e}
}

// describeSingleChange fills in e for a command that has exactly one event.
func describeSingleChange(e *audit.Event, c ops.Commit) {
	switch b := c.Body.(type) {
	case state.JoinTokenSpent:
		e.Act = audit.JoinTokenSpent
		e.Target = b.ID.String()
	case state.NodeAdmit:
		e.Act = audit.JoinTokenUsed
		e.Target = string(b.Name)
		e.Before = audit.Values{}
		e.After = audit.Values{"record": b.Record.String(), "uuid": b.Node.String()}
		ops.DiffList(e, "tags", listTags(c.Before, b.Node), listTags(c.After, b.Node))
	case state.ParamsChange:
		e.Before, e.After = ops.DiffFields(c.Before.Params, c.After.Params)
	case state.LockChange:
		e.Before, e.After = ops.DiffFields(c.Before.Lock, c.After.Lock)
	case state.FeatureLevel:
		e.Before = audit.Values{"level": strconv.Itoa(c.Before.FeatureLevel)}
		e.After = audit.Values{"level": strconv.Itoa(b.Level)}
	case state.AuthoritiesChange:
		e.Op += " " + b.Step
		if b.Only != nil {
			e.Target = b.Only.Name
		}
	case state.RestartPermitChange:
		e.Target = b.Unit
		e.After = audit.Values{"node": string(c.Before.NameOf(b.Node))}
	case state.SetVoters:
		e.Before, e.After = audit.Values{"voters": joinVoterNames(c.Before)}, audit.Values{"voters": joinVoterNames(c.After)}
	case state.SetMaster:
		e.Target = string(c.After.NameOf(b.Node))
		e.Before = audit.Values{"master": string(c.Before.NameOf(c.Before.Master))}
		e.After = audit.Values{"master": e.Target}
	default:
		describeNodeChange(e, c)
	}
}
