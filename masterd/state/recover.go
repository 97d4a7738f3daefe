package state

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/pki"
)

// ErrorInterrupted is the error of jobs that a recovery ended.
const ErrorInterrupted = "interrupted by recovery"

// Revival holds the parameters of Recover, which continues a cluster from a saved state after its
// voters have been lost.
type Revival struct {
	// Self will be the only candidate, the only voter and the master.
	Self cluster.NodeID

	// Maps holds the payloads of verified candidate maps, oldest first. The last entry is the newest
	// known map. If the saved state does not contain the newest map, the map's content takes precedence
	// over the state's. The field Roster must then hold that map's roster.
	Maps   [][]byte
	Roster *candmap.Roster

	Gossip  cluster.Secret // the new gossip key
	Issued  time.Time      // date of the new map
	Version uint64         // minimum version of the new map; 0 simply selects the next version
	Term    uint64         // the raft term to record for the new map

	// CA is a new cluster CA. It is used if the state's CA was replaced after the state was saved; see
	// State.IsCAReplaced.
	CA *NextCA

	// Replace is the new node entry for Self if the cluster is restored on a new machine. If it is nil,
	// the existing entry is used.
	Replace *Node

	// Old says that the state is an old copy. Unused join tokens are then revoked even if the state
	// contains the newest map.
	Old bool

	// UnconfirmedSince is the date of the backup that is being restored, if no node has confirmed the
	// newest map. Otherwise it is zero.
	UnconfirmedSince time.Time
}

// Recover returns a state that continues from s in the next epoch, with r.Self as the only candidate.
// The returned state's chain ends in a new map. That map must be signed by r.Self and by the recovery
// keys. The valid recovery keys are listed in the newest known map, which is the last entry of r.Maps.
//
// s may lack the newest known map, because s is outdated or comes from the losing side of an election.
// That map and its roster then override the nodes and parameters of s, and nodes that are missing from
// the roster are removed. Other recent data, such as the tags of new nodes or newer jobs, is lost.
//
// A node becomes a candidate only if the newest known map lists it, or if it is the new machine in
// r.Replace. Access that was revoked in that map or earlier stays revoked.
func Recover(s *State, r Revival) (*State, error) {
	s = s.assumeUnknownIssues(candmap.Stamp(r.Issued))
	d, newest, err := revive(s, r)
	if err != nil {
		return nil, fmt.Errorf("recover state: %w", err)
	}
	if err := d.check(); err != nil {
		return nil, fmt.Errorf("recover state: %w", err)
	}
	if err := d.followGrants(s); err != nil {
		return nil, fmt.Errorf("recover state: %w", err)
	}

	// Treat the service CAs and secrets as exposed: the other candidates lose their role, and copies of
	// the state may be anywhere.
	d.recordExposure()
	d.recordRecovery(r, newest)

	m, roster, err := Derive(d.State, r.Issued)
	if err != nil {
		return nil, fmt.Errorf("recover state: %w", err)
	}

	head := s.Head().Version
	m.Epoch = newest.Epoch + 1
	m.Previous = cluster.DigestOf(r.Maps[len(r.Maps)-1])
	m.Version = max(newest.Version+1, r.Version)
	if head.Epoch == newest.Epoch {
		m.Version = max(m.Version, head.Version+1)
	}

	payload, err := m.Encode()
	if err != nil {
		return nil, fmt.Errorf("recover state: %w", err)
	}

	d.Chain = extend(d.Chain, newEntry(m, payload, newest, r.Term))
	d.headMap = m
	d.roster = roster
	d.MasterTerm = r.Term
	d.recordRevocations(s)
	return d.State, nil
}

// revive builds the recovered state, except for its new map. It also returns the newest map in r.Maps,
// decoded.
func revive(s *State, r Revival) (*draft, *candmap.Map, error) {
	if !s.Founded() || len(r.Maps) == 0 {
		return nil, nil, errors.New("a state and a map are needed")
	}

	chain, contained, err := joinChain(s.Chain, r)
	if err != nil {
		return nil, nil, err
	}

	newest, err := candmap.DecodeMap(r.Maps[len(r.Maps)-1])
	switch {
	case err != nil:
		return nil, nil, err
	case newest.Cluster != s.Cluster.UUID:
		return nil, nil, conflict("the newest map is of another cluster, %s", newest.Cluster)
	case !contained && (r.Roster == nil || newest.Roster != r.Roster.Hash()):
		return nil, nil, errors.New("the roster is not the one of the newest map")
	case s.Head().Version.Epoch > newest.Epoch:
		return nil, nil, conflict("the state is of epoch %d, and the newest map of epoch %d", s.Head().Version.Epoch, newest.Epoch)
	}

	copied := *s
	d := &draft{State: &copied, now: candmap.Stamp(r.Issued), actor: "gnt-cluster recover"}
	d.Chain = chain
	d.Gossip = r.Gossip
	d.GossipToo = cluster.Secret{}
	d.CA.Next = nil // an unfinished renewal is abandoned
	d.Nodes = maps.Clone(d.Nodes)
	d.ownNodes = true

	if !contained {
		d.adopt(newest, r.Roster)
		d.adoptCAs(r)
		d.recoverHoldings(s)
	}
	if !contained || r.Old {
		d.revokeOpenTokens()
	}

	d.dropPendingIsolation()
	d.recoverGanetiRecord()
	d.endJobs()

	err = d.install(r, newest)
	d.followLostMarks()
	if err == nil && r.Replace != nil {
		// The new machine wrote the state to its disk before autolock could protect it, so list the
		// machine in Lock.Exposed.
		d.expose()
	}
	return d, newest, err
}

// joinChain continues the given chain of maps with r.Maps, starting after the last map that both have
// in common. If the chain already has the newest map of r.Maps, the second result is true and the chain
// is returned unchanged. It then also keeps any later maps that this replica has committed.
func joinChain(chain []ChainEntry, r Revival) (joined []ChainEntry, contained bool, err error) {
	links := make([]ChainEntry, len(r.Maps))
	var prev *candmap.Map
	for i, payload := range r.Maps {
		m, err := candmap.DecodeMap(payload)
		if err != nil {
			return nil, false, err
		}
		if prev != nil && !m.At().Newer(prev.At()) {
			return nil, false, errors.New("the maps are not in order")
		}

		links[i] = newEntry(m, payload, prev, r.Term)
		prev = m
	}

	if slices.ContainsFunc(chain, links[len(links)-1].same) {
		return chain, true, nil
	}

	for i, l := range slices.Backward(links) {
		if at := slices.IndexFunc(chain, l.same); at >= 0 {
			return slices.Concat(chain[:at+1], links[i+1:]), false, nil
		}
	}
	return links, false, nil
}

func (e ChainEntry) same(o ChainEntry) bool { return e.Version == o.Version && e.Hash == o.Hash }

// adopt overrides the nodes, parameters and access of an outdated state with those of m, the newest
// map, and its roster.
func (d *draft) adopt(m *candmap.Map, roster *candmap.Roster) {
	old := maps.Clone(d.Nodes)
	later := d.listLaterMaps()
	for _, n := range d.SortedNodes() {
		if roster.Node(n.UUID) == nil {
			d.removeNode(markRemoved(n, later))
		}
	}
	for _, n := range roster.Nodes() {
		d.adoptNode(n, m)
	}
	d.adoptFormerCandidates(roster)
	d.adoptMarks(m, old)

	d.adoptParams(m)
	if m.MinRSABits != 0 {
		d.FeatureLevel = max(d.FeatureLevel, LevelScopes)
	}

	d.Recovery, d.Master = m.Recovery, m.Master
	if set := roster.Settings(); set != nil {
		d.Cluster.Name, d.Params.MasterAddress = set.Name, set.Address
		d.FeatureLevel = max(d.FeatureLevel, LevelSettings)
		d.adoptSSH(m, set.SSH)
	}

	d.adoptAccess(m, roster.Settings())
	d.adoptGrants(roster)
	d.pinScopes(m)
	d.adoptDemotions(old)
}

// adoptFormerCandidates marks the nodes that had lost the candidate role through an earlier recovery, or
// by being set offline, according to the newest roster. The outdated state may not know of that.
func (d *draft) adoptFormerCandidates(roster *candmap.Roster) {
	hashes := readHashes(roster.Settings())
	for id, n := range d.Nodes { // the nodes may be modified, because adoptNode has copied them
		mayWait := !n.Flags.MasterCandidate && n.Flags.MasterCapable && !n.Flags.Drained
		if mayWait && hashes.has(accessItem{Waiting: id}) {
			n.WasCandidate = true
			n.StaysOut = false
		}
	}
}

// adoptDemotions is called when the cluster is recovered from an outdated state. The parameter old
// holds the nodes of that state. Nodes that have been demoted since then are barred from automatic
// promotion. The administrator may have distrusted any of these nodes, and a roster does not show
// why a node was demoted. If the roles come from a Ganeti cluster, storeGanetiRole bars the nodes
// instead.
func (d *draft) adoptDemotions(old map[cluster.NodeID]*Node) {
	recordsDemotions := d.FeatureLevel >= LevelAnswers && d.Ganeti == nil

	for id, n := range d.Nodes { // the nodes may be modified, because adoptNode has copied them
		switch was := old[id]; {
		case n.Flags.MasterCandidate:
			n.StaysOut = false
		case n.AwaitsPromotion():
		case recordsDemotions && was != nil && (was.Flags.MasterCandidate || was.WasCandidate):
			n.WasCandidate = false
			n.StaysOut = true
		}
	}
}

// adoptSSH takes over the SSH settings of the newest roster during a recovery. The roster does not
// contain SSHSetup, which is instead inferred from whether m lists any SSH keys.
func (d *draft) adoptSSH(m *candmap.Map, set *cluster.SSHSettings) {
	d.Params.SSHSetup = m.ManagesSSH()
	if set == nil {
		return
	}
	p := &d.Params
	p.SSHKeyMode = set.KeyMode
	p.SSHKeyType = set.KeyType
	p.SSHKeyBits = set.KeyBits
	p.SSHKeyStorage = set.Storage
	p.SSHAuthorize = set.Authorize
	d.FeatureLevel = max(d.FeatureLevel, LevelSSH)
}

// removeNode removes a node in the same way as NodeRemove.
func (d *draft) removeNode(n *Node) {
	delete(d.Nodes, n.UUID)
	d.addTombstone(n)
	d.revokeJoinTokens(n)
}

// adoptNode creates or updates a node during a cluster recovery, using the node's roster entry r and
// the map m. If the node's keys have been replaced, their stored certificates are dropped. That is
// harmless: the state stores certificates only so that the master can send them to the node again after
// a lost reply.
func (d *draft) adoptNode(r candmap.RosterNode, m *candmap.Map) {
	n := &Node{CTime: d.now, Tags: []string{}, Joined: true}
	if old := d.Nodes[r.UUID]; old != nil {
		c := *old
		n = &c
		if old.Incarnation != r.Incarnation || !slices.Equal(old.Server, r.Server) || !slices.Equal(old.Identity, r.Identity) {
			n.Certs = Certs{}
			n.Joined = true
		}
		if old.Incarnation != r.Incarnation {
			n.HostKeysIssued = time.Time{}
			n.PendingHostKeys = nil
		}
	}

	n.UUID = r.UUID
	n.Incarnation = r.Incarnation
	n.Name = r.Name
	n.Addresses = r.Addresses
	n.Ports = r.Ports
	n.Flags = r.Flags
	n.HostKeys = r.HostKeys
	n.Server = r.Server
	n.Identity = r.Identity

	n.WasCandidate = n.WasCandidate && r.Flags.Offline
	n.MTime = d.now
	n.Serial++

	n.Keys, n.Voter = nil, false
	if i := slices.IndexFunc(m.Candidates, func(c candmap.Candidate) bool { return c.UUID == r.UUID }); i >= 0 {
		c := m.Candidates[i]
		n.Keys = &CandidateKeys{Client: c.Client, Signing: c.Signing, SSH: c.SSH}
		n.Voter = c.Voter
	}
	if n.Keys == nil || !slices.Contains(n.Keys.Client, cluster.DigestOf(n.Certs.Candidate)) {
		n.Certs.Candidate = nil
	}

	d.Nodes[n.UUID] = n
}

// revokeOpenTokens revokes all join tokens that the recovered state records as unused, because they may have
// been used or revoked after the state was saved. A token that is already bound to a key remains valid
// for that node only.
func (d *draft) revokeOpenTokens() {
	table := maps.Clone(d.JoinTokens)
	for id, r := range table {
		if revoked, err := r.Revoke(); err == nil && r.State == pki.RecordOpen {
			table[id] = revoked
		}
	}
	d.JoinTokens = table
}

// endJobs marks all unfinished jobs as failed with ErrorInterrupted.
func (d *draft) endJobs() {
	for old := range d.ActiveJobs() {
		j := *old
		j.Status = JobError
		j.Error = ErrorInterrupted
		j.End = d.now

		j.OpStatus = slices.Clone(j.OpStatus)
		for i, s := range j.OpStatus {
			if !s.Ended() {
				j.OpStatus[i] = JobError
			}
		}

		j.dropPeople()
		d.putJob(&j)
	}
}

// install makes r.Self the master and the only candidate. The other candidates lose their keys, and
// await their promotion (Node.AwaitsPromotion). A candidate that had been set offline does not get its
// role back when it is set online.
func (d *draft) install(r Revival, newest *candmap.Map) error {
	if r.Replace != nil {
		if err := d.replace(*r.Replace); err != nil {
			return err
		}
	}

	self := d.Nodes[r.Self]
	listed := slices.ContainsFunc(newest.Candidates, func(c candmap.Candidate) bool {
		return c.UUID == r.Self && self != nil && c.Incarnation == self.Incarnation
	})
	switch {
	case self == nil:
		return cluster.Errorf(cluster.CodeNotInRoster, "node %s is no longer in the cluster according to map %s", r.Self, newest.At())
	case r.Replace == nil && (!listed || !self.listed()):
		return cluster.Errorf(cluster.CodeNotInMap, "node %s is no longer a master candidate according to map %s", self.Name, newest.At()).
			WithHint("recover the cluster on a node that map %s lists", newest.At())
	}

	d.Master = r.Self
	// Drop the shared SSH key, because the demoted nodes know it. The new master creates another one.
	d.Shared = nil

	for id, old := range d.Nodes {
		if old.WasCandidate && old.Flags.Offline && d.FeatureLevel >= LevelAnswers {
			n := *old
			n.WasCandidate = false
			n.StaysOut = true
			d.Nodes[id] = &n
		}
	}

	for id, old := range d.Nodes {
		if (id != r.Self && old.Keys == nil && !old.Flags.MasterCandidate) || (id == r.Self && old.Voter) {
			continue
		}

		n := *old
		n.MTime = d.now
		n.Serial++
		n.Voter = id == r.Self
		if id != r.Self {
			n.Keys = nil
			n.Certs.Candidate = nil
			n.Flags.MasterCandidate = false
			n.WasCandidate = d.FeatureLevel >= LevelSettings && n.Flags.MasterCapable
		}
		d.Nodes[id] = &n
	}

	d.mapMayChange = true
	return nil
}

// replace stores n, the new machine on which the cluster is restored, as a voting candidate. It
// replaces the node with the same UUID if there is one.
func (d *draft) replace(n Node) error {
	if old := d.Nodes[n.UUID]; d.IsMarked(n.Name) || (old != nil && old.WasScoped) {
		return conflict("node %s is or was in a scope, so it cannot become the master", n.Name).
			WithHint("restore the cluster on a machine on which no scoped person was root, under that machine's name")
	}

	want := d.nextIncarnation(n.UUID)
	n.CTime = d.now
	n.MTime = d.now
	n.Serial = 1
	n.Tags = []string{}
	if old := d.Nodes[n.UUID]; old != nil {
		n.CTime = old.CTime
		n.Serial = old.Serial + 1
		n.Tags = old.Tags
		n.Flags.VMCapable = old.Flags.VMCapable
		n.Ganeti.Role = old.Ganeti.Role
		n.Confirmed = old.Confirmed
		if !old.HeldGrants.IsZero() {
			n.withholdGrants()
		}
	}

	n.Flags.MasterCandidate = true
	n.Flags.MasterCapable = true
	n.Flags.Drained = false
	n.Flags.Offline = false
	n.Joined = true
	n.Voter = true
	n.WasCandidate = false

	if n.Incarnation != want {
		return conflict("node %s: incarnation %d, want %d", n.Name, n.Incarnation, want)
	}
	if err := d.checkUnique(&n); err != nil {
		return err
	}

	d.Nodes[n.UUID] = &n
	return n.checkCandidateCert()
}
