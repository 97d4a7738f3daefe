package ops

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"rolekey/cluster"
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
		out[k] = formatField(v)
	}
	return out
}

// formatField returns a JSON value as text: a string without its quotes, and "" for null.
func formatField(v json.RawMessage) (text string) {
	switch {
	case string(v) == "null":
		return ""
	case v[0] != '"':
		return string(v)
	case !bytes.ContainsRune(v, '\\'):
		return string(v[1 : len(v)-1])
	}
	_ = json.Unmarshal(v, &text) // v is a valid string
	return text
}

// FormatList returns items as the value of an event, which is a JSON array as text.
func FormatList(items []string) string {
	var text strings.Builder
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(items) // strings can always be encoded
	return strings.TrimSuffix(text.String(), "\n")
}

// DiffList records in e how the list with the given name has changed: the value NAME_removed in e.Before, and
// NAME_added in e.After. If only the order has changed, both lists are recorded whole, under the name itself.
// e.Before and e.After must not be nil.
func DiffList(e *audit.Event, name string, before, after []string) {
	if slices.Equal(before, after) {
		return
	}

	removed, added := subtractList(before, after), subtractList(after, before)
	if len(removed) > 0 {
		e.Before[name+"_removed"] = FormatList(removed)
	}
	if len(added) > 0 {
		e.After[name+"_added"] = FormatList(added)
	}
	if len(removed)+len(added) == 0 {
		e.Before[name], e.After[name] = FormatList(before), FormatList(after)
	}
}

// subtractList returns the items of list that other lacks.
func subtractList(list, other []string) []string {
	has := make(map[string]bool, len(other))
	for _, item := range other {
		has[item] = true
	}
	return slices.DeleteFunc(slices.Clone(list), func(item string) bool { return has[item] })
}

// SpreadTargets returns copies of e whose targets together list the items, joined by separator. A target
// exceeds audit.MaxText only if it is a single item. Without items, the result is e alone.
func SpreadTargets(e audit.Event, items []string, separator string) []audit.Event {
	list := []audit.Event{e}
	for _, item := range items {
		switch last := &list[len(list)-1]; {
		case last.Target == "":
			last.Target = item
		case len(last.Target)+len(separator)+len(item) <= audit.MaxText:
			last.Target += separator + item
		default:
			e.Target = item
			list = append(list, e)
		}
	}
	return list
}

// ListNodeNames returns the names of the given nodes.
func ListNodeNames(s *state.State, ids []cluster.NodeID) (names []string) {
	for _, id := range ids {
		names = append(names, string(s.NameOf(id)))
	}
	return names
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
