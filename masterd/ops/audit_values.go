package ops

import (
	"encoding/json"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/audit"
	"rolekey/masterd/state"
)

// DiffFields compares the JSON fields of two values of the same type. It returns the old and the new
// values of the fields that differ. If before or after is nil, it is treated as having no fields.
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

// listFields returns the top-level JSON fields of v as text. String values are unquoted.
func listFields(v any) audit.Values {
	raw := map[string]json.RawMessage{}
	text, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(text, &raw)
	}
	if err != nil {
		return nil // v does not encode as a JSON object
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

// JoinNodeNames returns the names of the given nodes, separated by commas.
func JoinNodeNames(s *state.State, ids []cluster.NodeID) (names string) {
	for _, id := range ids {
		if names != "" {
			names += ","
		}
		names += string(s.NameOf(id))
	}
	return names
}

// indexGrants returns the configured grants by name, which is the form in which the audit log compares
// them.
func indexGrants(s *state.State) map[string]grants.Grant {
	out := map[string]grants.Grant{}
	if s.Grants != nil {
		for _, g := range s.Grants.Config.Grants {
			out[g.Name] = g
		}
	}
	return out
}

// describeValue returns the digest that identifies a stored secret or file in the audit log, or nil if
// it does not exist. The digest includes a random salt, so it cannot be used to guess the secret.
func describeValue(s *state.State, kind, name string) audit.Values {
	v := s.Grants.Value(kind, name)
	if v == nil {
		return nil
	}
	return audit.Values{"digest": v.Digest.String()}
}

// describeUser returns the audit log values for a user of the remote API, or nil if the user does not
// exist.
func describeUser(s *state.State, name string) audit.Values {
	if u := s.RAPI.User(name); u != nil {
		return audit.Values{"permission": string(u.Permission)}
	}
	return nil
}
