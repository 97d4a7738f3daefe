package state

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/safetext"
)

// Recovered is what the state knows about the last recovery. It is immutable.
type Recovered struct {
	Epoch uint64    `json:"epoch"` // that the recovery began
	Time  time.Time `json:"time"`
	// Unheard has the incarnations of the nodes that have not said yet which map they held.
	Unheard map[cluster.NodeID]uint64 `json:"unheard,omitempty"`
	// Empty has the nodes that got no grants at the recovery. It is dropped with Carried.
	Empty map[cluster.NodeID]bool `json:"empty,omitempty"`
	// Carried is the access that no overruled map has put in doubt. It is dropped when all
	// nodes are heard.
	Carried []Returned `json:"carried,omitempty"`
	// Returned is the access that an overruled map had revoked, until root confirms or removes it.
	Returned []Returned `json:"returned,omitempty"`
	// Examined has the hashes of the overruled maps that were compared.
	Examined []cluster.Digest `json:"examined,omitempty"`
	// Issuers has the certificates that issued for services then, by authority. The master
	// replaces them after a recovery, which changes the digests of the nodes' grants.
	Issuers map[string]cluster.Digest `json:"issuers,omitempty"`
	// Nodes has the nodes of that time, for the bitmaps of scopes.
	Nodes NodeTable `json:"nodes,omitempty"`
	// Unconfirmed outlasts later recoveries. It exists from levelUnconfirmed on.
	Unconfirmed unconfirmedRestore `json:"unconfirmed,omitzero"`
}

// levelUnconfirmed is the feature level from which the state records an unconfirmed restore.
const levelUnconfirmed = 9

// unconfirmedRestore is the last restore whose map no node confirmed.
type unconfirmedRestore struct {
	Epoch  uint64    `json:"epoch"` // that it began; 0: there was none
	Backup time.Time `json:"backup"`
}

// ReturnedKind says what a recovery may have given back.
type ReturnedKind string

// The kinds of access.
const (
	ReturnedSSHKey      ReturnedKind = "ssh-key"
	ReturnedFrom        ReturnedKind = "from"        // logins from more places
	ReturnedUntil       ReturnedKind = "until"       // access for a longer time
	ReturnedScope       ReturnedKind = "scope"       // logins to more nodes
	ReturnedOptions     ReturnedKind = "key-options" // logins without touch or verification
	ReturnedMark        ReturnedKind = "scope-mark"  // a node on which a scoped person was root is not marked
	ReturnedRecipient   ReturnedKind = "recipient-key"
	ReturnedCertificate ReturnedKind = "certificate"
	ReturnedPersonGrant ReturnedKind = "grant" // a grant for people
	ReturnedPassword    ReturnedKind = "password"
	ReturnedGrants      ReturnedKind = "grants"
	ReturnedMember      ReturnedKind = "member"
	ReturnedCandidate   ReturnedKind = "candidate"
	ReturnedClaim       ReturnedKind = "claim" // a node cannot prove the map that it held
	ReturnedUnlockKey   ReturnedKind = "unlock-key"
	ReturnedRecoveryKey ReturnedKind = "recovery-key"
	ReturnedSetting     ReturnedKind = "setting"
)

// HolderKind says what the name in a Returned is the name of.
type HolderKind string

// The kinds of holders.
const (
	HolderPerson  HolderKind = "person"
	HolderUser    HolderKind = "rapi-user"
	HolderNode    HolderKind = "node"
	HolderCluster HolderKind = "cluster" // settings and keys of the cluster
)

// Holder returns who or what has this kind of access.
func (k ReturnedKind) Holder() HolderKind {
	switch k {
	case ReturnedPassword:
		return HolderUser
	case ReturnedGrants, ReturnedMember, ReturnedCandidate, ReturnedClaim, ReturnedMark:
		return HolderNode
	case ReturnedUnlockKey, ReturnedRecoveryKey, ReturnedSetting:
		return HolderCluster
	}
	return HolderPerson
}

// IsPersonal reports whether a person or a user of the remote API has this kind of access.
func (k ReturnedKind) IsPersonal() bool {
	return k.Holder() == HolderPerson || k.Holder() == HolderUser
}

// Returned is one piece of access that a recovery restored.
type Returned struct {
	Kind ReturnedKind   `json:"kind"`
	Name string         `json:"name,omitempty"` // of a person, user, key or setting
	Node cluster.NodeID `json:"node,omitzero"`
	// Value identifies the credential, as identify returns it.
	Value string `json:"value,omitempty"`
	// Marks has the access hashes by which a roster confirms it; one is enough.
	Marks []byte `json:"marks,omitempty"`
	// Regiven is set if root has removed or changed it since the recovery. If it exists
	// nevertheless, root gave it.
	Regiven bool `json:"regiven,omitempty"`

	// In Carried, these are its limits at the recovery. When it has returned, they are
	// those of the overruled map.
	From    []netip.Prefix     `json:"from,omitempty"`
	Until   time.Time          `json:"until,omitzero"`
	Grants  cluster.Digest     `json:"grants,omitzero"`
	Setting string             `json:"setting,omitempty"`
	Laxity  int64              `json:"laxity,omitempty"`
	Options cluster.KeyOptions `json:"options,omitzero"`
	Reach

	Map cluster.Version `json:"map,omitzero"` // the overruled map
	// Listed is set if that map still lists the person.
	Listed bool `json:"listed,omitempty"`
	// OtherSelectors is set if the roster of that map proves that the person's scope was another one.
	OtherSelectors bool `json:"other_selectors,omitempty"`
	// Spared says why it is not suspended; empty: it is.
	Spared string `json:"spared,omitempty"`
}

// returnedID tells pieces of access apart.
type returnedID struct {
	kind        ReturnedKind
	name, value string
	node        cluster.NodeID
}

func (r *Returned) id() returnedID { return returnedID{r.Kind, r.Name, r.Value, r.Node} }

// IsSuspended reports whether access that has returned is out of force.
func (r *Returned) IsSuspended() bool { return r.Spared == "" }

// NameHolder returns the name of whoever has the access.
func (s *State) NameHolder(r *Returned) string {
	if r.Kind.Holder() == HolderNode {
		return string(s.NameOf(r.Node))
	}
	return r.Name
}

// ListReturned returns the access that overruled maps had revoked, and on which root has not
// decided. Do not modify it.
func (s *State) ListReturned() []Returned {
	if s.Recovered == nil {
		return nil
	}
	return s.Recovered.Returned
}

// ListSuspended returns what is suspended of one person, user or node.
func (s *State) ListSuspended(holder HolderKind, name string) (out []Returned) {
	for _, r := range s.ListReturned() {
		if r.IsSuspended() && r.Kind.Holder() == holder && s.NameHolder(&r) == name {
			out = append(out, r)
		}
	}
	return out
}

// IsSuspended reports whether access of this kind and holder is suspended.
func (s *State) IsSuspended(kind ReturnedKind, name string) bool {
	return slices.ContainsFunc(s.ListSuspended(kind.Holder(), name), func(r Returned) bool { return r.Kind == kind })
}

// IsCertificateSuspended reports whether a suspension refuses the certificate of a person.
func (s *State) IsCertificateSuspended(name string, now time.Time) bool {
	return slices.ContainsFunc(s.ListSuspended(HolderPerson, name), func(r Returned) bool {
		return r.Kind == ReturnedCertificate || (r.Kind == ReturnedUntil && !now.Before(r.Until))
	})
}

// IsUnheard reports whether the master has yet to learn which map a node held at the last recovery.
func (s *State) IsUnheard(id cluster.NodeID) bool {
	return s.Recovered != nil && s.Recovered.Unheard[id] != 0
}

// ListUnheard returns the sorted names of the unheard nodes.
func (s *State) ListUnheard() []string {
	names := []string{}
	if s.Recovered != nil {
		for id := range s.Recovered.Unheard {
			names = append(names, string(s.NameOf(id)))
		}
	}
	slices.Sort(names)
	return names
}

// HasRecoveryRecord reports whether the state has a record of the last recovery. It has none if
// that took place below feature level 7. Then nothing can be suspended.
func (s *State) HasRecoveryRecord() bool {
	return s.Recovered != nil && s.Recovered.Epoch == s.Head().Version.Epoch
}

// DescribeReturned says in one sentence what came back, and whether it is suspended.
func (s *State) DescribeReturned(r *Returned) string {
	if r.Kind == ReturnedClaim {
		return fmt.Sprintf("it claims that it held map %s, which the recovery did not know; nothing is suspended, because %s", r.Map, r.Spared)
	}
	if r.Kind == ReturnedPersonGrant {
		return r.describePersonGrant()
	}
	if r.Kind == ReturnedMark {
		return r.describeMark()
	}
	status := "this is suspended"
	switch {
	case !r.IsSuspended():
		status = "the recovery undid that, and it is not suspended, because " + r.Spared
	case r.Kind == ReturnedGrants:
		status = "its grants are suspended: it keeps the files that it has, and gets and renews nothing"
	case r.isLimit():
		status = "that limit applies"
	}
	return fmt.Sprintf("map %s, which the recovery did not know, %s; %s", r.Map, r.describeDecision(), status)
}

func (r *Returned) describeDecision() string {
	switch r.Kind {
	case ReturnedSSHKey:
		return "had revoked the SSH key " + r.Value
	case ReturnedFrom:
		return fmt.Sprintf("allowed logins only from %v", r.From)
	case ReturnedUntil:
		return "let the access expire at " + r.Until.UTC().Format(time.RFC3339)
	case ReturnedScope:
		if r.OtherSelectors {
			return "allowed logins to fewer nodes, or by other selectors"
		}
		return "allowed logins to fewer nodes"
	case ReturnedOptions:
		return "demanded a touch or a verification for the SSH key " + r.nameKey()
	case ReturnedPassword:
		return "had removed or changed this user of the remote API"
	case ReturnedGrants:
		return "gave its services other grants or other secrets"
	case ReturnedMember:
		return "had removed this machine"
	case ReturnedCandidate:
		return "did not list it as a master candidate"
	case ReturnedSetting:
		return "had --" + r.Name + "=" + r.Setting
	}
	return "had removed or changed the " + string(r.Kind)
}

// AdviseOnReturned returns the command that revokes the access again, and the one that confirms it.
func (s *State) AdviseOnReturned(r *Returned) (revoke, confirm string) {
	name := safetext.QuoteWord(s.NameHolder(r))
	confirm = fmt.Sprintf("gnt-cluster suspended confirm %s:%s", r.Kind.Holder(), name)
	if !s.HasRecoveryRecord() {
		confirm = "run noded trust --yes HASH on every node"
		if r.Kind.IsPersonal() {
			confirm = "change it, or remove it and add it again"
		}
	}

	switch r.Kind {
	case ReturnedPassword:
		return "gnt-cluster rapi-user remove " + name, confirm
	case ReturnedGrants:
		if s.HasRecoveryRecord() {
			confirm = "gnt-cluster grants confirm " + name
		}
		return "repeat the changes of tags, grants and secrets", confirm
	case ReturnedPersonGrant:
		return "repeat the change of grant " + r.nameGrant() + " with gnt-cluster grants edit", confirm
	case ReturnedMember:
		return "gnt-node remove " + name, confirm
	case ReturnedCandidate:
		return "gnt-node modify -C no " + name, confirm
	case ReturnedMark:
		return "gnt-node modify --master-capable=no " + name, confirm
	case ReturnedClaim:
		return "review gnt-cluster admin list, rapi-user list and grants show", confirm
	case ReturnedUnlockKey, ReturnedRecoveryKey:
		return "gnt-cluster " + name + " new", confirm
	case ReturnedSetting:
		return strings.Join([]string{"gnt-cluster modify", "--" + name + "=" + r.Setting}, " "), confirm
	}
	return s.adviseOnPerson(r), confirm
}

func (s *State) adviseOnPerson(r *Returned) string {
	modify := "gnt-cluster admin modify " + safetext.QuoteWord(r.Name)
	switch {
	case !r.Listed:
		return "gnt-cluster admin remove " + safetext.QuoteWord(r.Name)
	case r.Kind == ReturnedSSHKey:
		return modify + " --remove-ssh-key " + r.Value
	case r.Kind == ReturnedFrom:
		return modify + " --from PLACE"
	case r.Kind == ReturnedUntil:
		return modify + " --until " + r.Until.UTC().Format(time.RFC3339)
	case r.OtherSelectors:
		return modify + " --on SELECTOR"
	case r.Kind == ReturnedScope:
		return modify + " --on SELECTOR, or repeat the changes of tags"
	case r.Kind == ReturnedOptions:
		return modify + " --add-ssh-key FILE, with the options before the key"
	case r.Kind == ReturnedRecipient:
		return modify + " --recipient KEY"
	}
	return modify + " --csr FILE"
}

func (r *Returned) isLimit() bool {
	return r.Kind == ReturnedFrom || r.Kind == ReturnedUntil || r.Kind == ReturnedScope || r.Kind == ReturnedOptions
}
