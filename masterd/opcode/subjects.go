package opcode

import (
	"encoding/json"
	"slices"
)

// Subject is a person whom ClusterAdminApply concerns.
type Subject struct {
	Name       string `json:"name"`
	Removed    bool   `json:"removed,omitempty"`
	LosesKeys  bool   `json:"loses_keys,omitempty"`  // SSH keys that nobody has afterwards
	LosesNodes bool   `json:"loses_nodes,omitempty"` // the keys that stay open fewer nodes
	Narrowed   bool   `json:"narrowed,omitempty"`    // the keys that stay work in fewer cases
	Revokes    bool   `json:"revokes,omitempty"`     // the person loses access of any kind
	Open       bool   `json:"open,omitempty"`        // keys that were revoked earlier have left something that Closing closes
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

// DropPeople returns an operation without the keys of the people that ClusterAdminApply has. A
// job that has ended keeps only this.
func DropPeople(body json.RawMessage) json.RawMessage {
	var members map[string]json.RawMessage
	if ID(body) != ClusterAdminApply || json.Unmarshal(body, &members) != nil {
		return body
	}
	delete(members, "people")
	short, _ := json.Marshal(members) // the members were JSON
	return short
}
