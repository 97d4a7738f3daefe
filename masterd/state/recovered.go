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

// Recovered is the record of the last recovery. It is used to detect revocations that the recovery has
// undone. It is immutable.
type Recovered struct {
	Epoch uint64    `json:"epoch"` // the epoch that the recovery began
	Time  time.Time `json:"time"`

	// Unheard holds the nodes that have not yet reported which map they held at the time of the
	// recovery. The values are their incarnations.
	Unheard map[cluster.NodeID]uint64 `json:"unheard,omitempty"`

	// Empty holds the nodes that had no grants in the recovered state. It is dropped when Unheard
	// becomes empty.
	Empty map[cluster.NodeID]bool `json:"empty,omitempty"`

	// Restored lists all access, such as keys and passwords, that was in the state when the cluster was
	// recovered. That state may have been outdated, so some of the access may in fact have been
	// revoked.
	//
	// To find out, the master asks each node for its last map from before the recovery. If such a map
	// shows a revocation, the entry moves to the field Returned. Restored is emptied when no node is
	// left to ask.
	Restored []Returned `json:"carried,omitempty"`

	// Returned lists revoked access that the recovery has restored. The revocation was in a map that
	// was newer than the recovered data. An entry stays until the administrator confirms or removes the
	// access.
	Returned []Returned `json:"returned,omitempty"`

	// Examined holds the hashes of the maps that have already been compared with the restored access.
	// These maps were unknown at the time of the recovery, and nodes have presented them since.
	Examined []cluster.Digest `json:"examined,omitempty"`

	// Issuers records which root certificate each service CA was using when the cluster was recovered.
	// It maps the CA's name to the certificate's digest.
	//
	// The master replaces the root certificates after a recovery. That changes the digest of a node's
	// grants even if the grants stay the same. Issuers lets digestGrantsAsRecovered leave this effect
	// out.
	Issuers map[string]cluster.Digest `json:"issuers,omitempty"`

	// Nodes lists the nodes at the time of the recovery. The node bitmaps in Restored and Returned refer
	// to this table.
	Nodes NodeTable `json:"nodes,omitempty"`

	// Unconfirmed is set if a backup was restored and no node confirmed that the backup's map was the
	// newest. It describes the last such restore, and is kept across later recoveries. It is recorded
	// from feature level levelUnconfirmed on.
	Unconfirmed unconfirmedRestore `json:"unconfirmed,omitzero"`
}

// levelUnconfirmed is the feature level from which the state records that a backup was restored without
// any node confirming its map.
const levelUnconfirmed = 9

// unconfirmedRestore records that a backup was restored and no node confirmed that the backup's map was
// the newest. The field Backup is the date of the backup. Revocations made after that date may have
// been undone.
type unconfirmedRestore struct {
	Epoch  uint64    `json:"epoch"` // the epoch that the restore began; 0 if there was no such restore
	Backup time.Time `json:"backup"`
}

// ReturnedKind is a kind of access that a recovery may restore although it had been revoked.
type ReturnedKind string

// The kinds of access that a recovery may restore.
const (
	ReturnedSSHKey      ReturnedKind = "ssh-key"
	ReturnedFrom        ReturnedKind = "from"        // logins from more source networks
	ReturnedUntil       ReturnedKind = "until"       // access that expires later, or never expires
	ReturnedScope       ReturnedKind = "scope"       // logins to more nodes
	ReturnedOptions     ReturnedKind = "key-options" // logins with a security key without touch or verification
	ReturnedMark        ReturnedKind = "scope-mark"  // the recovery lost the record that a node was in a scope
	ReturnedRecipient   ReturnedKind = "recipient-key"
	ReturnedCertificate ReturnedKind = "certificate"
	ReturnedPersonGrant ReturnedKind = "grant" // a grant that gives certificates to a person
	ReturnedPassword    ReturnedKind = "password"
	ReturnedGrants      ReturnedKind = "grants"
	ReturnedMember      ReturnedKind = "member"
	ReturnedCandidate   ReturnedKind = "candidate"
	ReturnedClaim       ReturnedKind = "claim" // a node claims, without proof, to have a map newer than the recovered data
	ReturnedUnlockKey   ReturnedKind = "unlock-key"
	ReturnedRecoveryKey ReturnedKind = "recovery-key"
	ReturnedSetting     ReturnedKind = "setting"
)

// HolderKind is the kind of entity, such as a person or a node, that has the access described by a
// Returned.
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
	Name string         `json:"name,omitempty"` // name of the person, user, key or setting
	Node cluster.NodeID `json:"node,omitzero"`

	// Value identifies the credential, for example by its fingerprint. State.identify computes it.
	Value string `json:"value,omitempty"`

	// AccessHashes holds the concatenated hashes under which a roster may list this access. If a roster
	// contains any of them, the access was valid in that roster's map.
	AccessHashes []byte `json:"marks,omitempty"`

	// Regiven is set if the administrator has removed or changed this access since the cluster was
	// recovered. If the same access exists later, it therefore stems from the administrator and not
	// from the recovery.
	Regiven bool `json:"regiven,omitempty"`

	// The following fields hold the restrictions on the access. In an entry of Recovered.Restored, they
	// are the restrictions that the recovery restored. In an entry of Recovered.Returned, they come
	// from the newer map that had revoked or restricted the access.
	From    []netip.Prefix     `json:"from,omitempty"`
	Until   time.Time          `json:"until,omitzero"`
	Grants  cluster.Digest     `json:"grants,omitzero"`
	Setting string             `json:"setting,omitempty"`
	Laxity  int64              `json:"laxity,omitempty"`
	Options cluster.KeyOptions `json:"options,omitzero"`
	Reach

	Map cluster.Version `json:"map,omitzero"` // the map that revoked the access; it was unknown during the recovery

	// Listed is set if the access belongs to a person who was not removed entirely: the revoking map
	// still lists the person.
	Listed bool `json:"listed,omitempty"`

	// OtherSelectors applies to a person who is limited to some nodes by selectors such as tag:TAG. It
	// is set if the revoking map's roster proves that the recovery has changed these selectors.
	OtherSelectors bool `json:"other_selectors,omitempty"`

	// Exemption is the reason why the access is exempt from suspension. If it is empty, the access is
	// suspended.
	Exemption string `json:"spared,omitempty"`
}

// returnedID is a comparable key that identifies the access that a Returned describes.
type returnedID struct {
	kind        ReturnedKind
	name, value string
	node        cluster.NodeID
}

func (r *Returned) id() returnedID { return returnedID{r.Kind, r.Name, r.Value, r.Node} }

// IsSuspended reports whether r, an entry of Recovered.Returned, is suspended rather than exempt from
// suspension.
func (r *Returned) IsSuspended() bool { return r.Exemption == "" }

// NameHolder returns the name of whoever has the access.
func (s *State) NameHolder(r *Returned) string {
	if r.Kind.Holder() == HolderNode {
		return string(s.NameOf(r.Node))
	}
	return r.Name
}

// ListReturned returns the revoked access that came back when the cluster was recovered from older
// data. An entry stays until the administrator confirms or removes the access. Do not modify the list.
func (s *State) ListReturned() []Returned {
	if s.Recovered == nil {
		return nil
	}
	return s.Recovered.Returned
}

// ListSuspended returns the suspended access of the named person, user or node.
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

// IsCertificateSuspended reports whether the named person's certificate for the remote API must be
// refused, either because it is suspended or because an expiry imposed by a suspension has passed.
func (s *State) IsCertificateSuspended(name string, now time.Time) bool {
	return slices.ContainsFunc(s.ListSuspended(HolderPerson, name), func(r Returned) bool {
		return r.Kind == ReturnedCertificate || (r.Kind == ReturnedUntil && !now.Before(r.Until))
	})
}

// IsUnheard reports whether the master has yet to learn which map a node held at the last recovery.
func (s *State) IsUnheard(id cluster.NodeID) bool {
	return s.Recovered != nil && s.Recovered.Unheard[id] != 0
}

// ListUnheard returns the sorted names of the nodes that have not yet reported which map they held at
// the last recovery.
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

// HasRecoveryRecord reports whether s.Recovered describes the cluster's last recovery. Recoveries below
// feature level 7 leave no record. Without a record, revoked access that the recovery has restored
// cannot be suspended.
func (s *State) HasRecoveryRecord() bool {
	return s.Recovered != nil && s.Recovered.Epoch == s.Head().Version.Epoch
}

// DescribeReturned returns a sentence for the user that explains which revocation the recovery undid,
// and whether the access r is suspended.
func (s *State) DescribeReturned(r *Returned) string {
	if r.Kind == ReturnedClaim {
		return fmt.Sprintf("it claims that it held map %s, which the recovery did not know; nothing is suspended, because %s", r.Map, r.Exemption)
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
		status = "the recovery undid that, and it is not suspended, because " + r.Exemption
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

// AdviseOnReturned returns two instructions for the administrator about r, access that a recovery
// restored: how to revoke it again, and how to confirm it.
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
