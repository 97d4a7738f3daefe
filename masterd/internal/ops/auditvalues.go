package ops

import (
	"encoding/json"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
)

// DiffFields returns the fields that differ between two documents of one type, with the old
// and the new values. A document that is nil has no fields.
func DiffFields(before, after any) (was, is audit.Values) {
	a, b := listFields(before), listFields(after)
	was, is = audit.Values{}, audit.Values{}
	for k, v := range a {
		if b[k] != v {
			was[k] = v
		}
	}
	for k, v := range b {
		if a[k] != v {
			is[k] = v
		}
	}
	return was, is
}

// listFields returns the fields of a document as text, strings without quotation marks.
func listFields(v any) audit.Values {
	raw := map[string]json.RawMessage{}
	text, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(text, &raw)
	}
	if err != nil {
		return nil // it is nil, or no JSON object
	}
	out := audit.Values{}
	for k, v := range raw {
		var s string
		if json.Unmarshal(v, &s) != nil {
			s = string(v)
		}
		out[k] = s
	}
	return out
}

// JoinNodeNames joins the names of nodes.
func JoinNodeNames(s *state.State, ids []cluster.NodeID) (names string) {
	for _, id := range ids {
		if names != "" {
			names += ","
		}
		names += string(s.NameOf(id))
	}
	return names
}

// indexGrants is what the audit log records of the description of the grants.
func indexGrants(s *state.State) map[string]grants.Grant {
	out := map[string]grants.Grant{}
	if s.Grants != nil {
		for _, g := range s.Grants.Config.Grants {
			out[g.Name] = g
		}
	}
	return out
}

// describeValue identifies a secret or file. It is made with a random salt, so nobody can find a
// secret by it.
func describeValue(s *state.State, kind, name string) audit.Values {
	v := s.Grants.Value(kind, name)
	if v == nil {
		return nil
	}
	return audit.Values{"digest": v.Digest.String()}
}

// describeUser returns what the audit log records of a user of the remote API; nil if there is none.
func describeUser(s *state.State, name string) audit.Values {
	if u := s.RAPI.User(name); u != nil {
		return audit.Values{"permission": string(u.Permission)}
	}
	return nil
}
