package opcode

import (
	"encoding/json"
	"slices"
)

// Subject describes how a ClusterAdminApply operation affects one person.
type Subject struct {
	Name       string `json:"name"`
	Removed    bool   `json:"removed,omitempty"`
	LosesKeys  bool   `json:"loses_keys,omitempty"`  // the person loses SSH keys, and nobody else gets them
	LosesNodes bool   `json:"loses_nodes,omitempty"` // the person's remaining keys give access to fewer nodes
	Narrowed   bool   `json:"narrowed,omitempty"`    // the person's remaining keys get further restrictions
	Revokes    bool   `json:"revokes,omitempty"`     // the person loses access of any kind
	// Open is true if an earlier revocation of the person's keys has left key lines or processes
	// behind, and the options in Closing remove them.
	Open bool `json:"open,omitempty"`
}

// ListRemovedPeople returns the people whom the operation removes.
func (r Request) ListRemovedPeople() (names []string) {
	if r.ID == ClusterAdmin && r.Remove {
		return []string{r.Name}
	}
	for _, p := range r.Subjects {
		if p.Removed {
			names = append(names, p.Name)
		}
	}
	return names
}

func (r Request) revokesSubject() bool {
	return r.Closing != Closing{} || slices.ContainsFunc(r.Subjects, func(p Subject) bool { return p.Revokes })
}

// ChangesPeople reports whether the operation with this ID changes the access of people.
func ChangesPeople(id string) bool { return id == ClusterAdmin || id == ClusterAdminApply }

// DropPeople returns the body of a ClusterAdminApply operation without its "people" field, which holds
// the people's keys. A finished job stores only this shorter form. Other operations are returned
// unchanged.
func DropPeople(body json.RawMessage) json.RawMessage {
	var members map[string]json.RawMessage
	if ID(body) != ClusterAdminApply || json.Unmarshal(body, &members) != nil {
		return body
	}
	delete(members, "people")
	short, _ := json.Marshal(members) // cannot fail: members was just parsed from JSON
	return short
}
