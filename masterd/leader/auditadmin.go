package leader

import (
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/input/recipients"
	"rolekey/masterd/state"
)

// auditedAdmin is what the audit log records of a person.
type auditedAdmin struct {
	SSH        string             `json:"ssh,omitempty"` // fingerprints
	On         string             `json:"on,omitempty"`  // selectors; absent: all nodes
	From       string             `json:"from,omitempty"`
	Until      time.Time          `json:"until,omitzero"`
	Recipient  string             `json:"recipient,omitempty"` // fingerprint
	Permission cluster.Permission `json:"permission,omitempty"`
	Digest     cluster.Digest     `json:"digest,omitzero"` // of the certificate
}

func describeAdmin(s *state.State, name string) auditedAdmin {
	var out auditedAdmin
	if a := s.Admin(name); a != nil {
		out.SSH, out.From, out.Until = joinFingerprints(a.SSH), strings.Join(s.Origins(a), ","), a.Until
		out.On = strings.Join(s.ListSelectors(a.Scope), ",")
		if key, err := recipients.Parse(a.Recipient); err == nil {
			out.Recipient = key.Fingerprint
		}
	}
	if c := s.RAPI.AdminNamed(name); c != nil {
		out.Permission, out.Digest = c.Permission, c.Digest
	}
	return out
}

// buildEvents returns the lines of a command. A change of many people has one for each, as if the
// person had been changed alone.
func (c committed) buildEvents() (list []audit.Event) {
	parts := []committed{c}
	if many, ok := c.body.(state.AdminsChange); ok {
		parts = nil
		for _, name := range many.ListNames() {
			parts = append(parts, committed{c.before, c.after, state.KindAdmin, state.AdminChange{Name: name}, c.result})
		}
	}
	for _, part := range parts {
		if e, ok := part.buildEvent(); ok {
			list = append(list, e)
		}
	}
	return list
}

// noteAddedOrRemoved records that a change has added or removed a person altogether.
func noteAddedOrRemoved(after audit.Values, c committed, name string) {
	has := func(s *state.State) bool { return s.Admin(name) != nil || s.RAPI.AdminNamed(name) != nil }
	switch was, is := has(c.before), has(c.after); {
	case is && !was:
		after["administrator"] = "added"
	case was && !is:
		after["administrator"] = "removed"
	}
}
