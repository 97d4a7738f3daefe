package jobs

import (
	"context"
	"encoding/json"
	"slices"

	"rolekey/masterd/engine"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
)

// recheck compares the findings before and after the repairs.
type recheck struct {
	before, after map[topic][]string  // texts of the findings before and after the repairs
	newErrors     []*verify.Finding   // errors whose code and object had no finding before the repairs
	failedLogins  []state.VerifyLogin // logins that the second verification leaves to be repeated
}

// topic groups findings by their error code and by the kind and name of the object that they are about.
type topic struct{ code, kind, name string }

func findTopic(f *verify.Finding) topic { return topic{f.Row.Code, f.Row.Object, f.Row.Name} }

func indexCauses(r verify.Report) map[topic][]string {
	causes := map[topic][]string{}
	for _, f := range r.Findings {
		causes[findTopic(f)] = append(causes[findTopic(f)], f.Stored.Text)
	}
	return causes
}

// verifyAgain verifies the cluster again after the repairs, and compares the result with the first
// report. It logs nothing, and skips the optional login tests, whose findings cannot be repaired
// automatically.
func verifyAgain(ctx context.Context, r *engine.Run, op wire.Verify, first verify.Report) (recheck, error) {
	op.Repair = false
	op.AllPairs = false
	op.FailingLogins = false
	body, err := json.Marshal(op)
	if err != nil {
		return recheck{}, err
	}

	second, err := r.Master.Verify(ctx, body, func(string) {})
	c := recheck{before: indexCauses(first), after: indexCauses(second), failedLogins: second.Coverage.FailedLogins}
	for _, f := range second.Findings {
		if f.Error() && c.before[findTopic(f)] == nil {
			c.newErrors = append(c.newErrors, f)
		}
	}
	return c, err
}

// explainFailure returns the reason why f cannot be considered repaired, or "" if it can. It is not
// enough that f is gone: a new finding with the same code and object may be the same fault with other
// values, and a new error may have hidden the fault.
func (c recheck) explainFailure(f *verify.Finding) string {
	before, after := c.before[findTopic(f)], c.after[findTopic(f)]
	isNew := func(cause string) bool { return !slices.Contains(before, cause) }
	mayHide := func(e *verify.Finding) bool {
		return e.Row.Name == f.Row.Name || (f.Node.IsZero() && e.Row.Code == wire.CodeNodeRPC)
	}
	switch {
	case slices.Contains(after, f.Stored.Text):
		return "not repaired: a second check finds the fault again"
	case slices.ContainsFunc(after, isNew), slices.ContainsFunc(c.newErrors, mayHide):
		return "not known to be repaired: a second check finds another fault"
	}
	return ""
}
