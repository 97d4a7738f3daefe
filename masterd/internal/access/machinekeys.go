package access

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// IndexRootKeys maps the fingerprint of each key in in.RootKeys to the sorted names of the current and
// removed nodes whose root account has that key.
func (in Input) IndexRootKeys() map[string][]cluster.Name {
	holders := map[string][]cluster.Name{}
	for id, keys := range in.RootKeys {
		name := in.State.NameOf(id)
		if in.State.Node(id) == nil {
			t, ok := in.State.WasRemoved(id)
			if !ok {
				continue
			}
			name = t.Name
		}

		for fingerprint := range keys.Files {
			holders[fingerprint] = append(holders[fingerprint], name)
		}
	}

	for fingerprint, names := range holders {
		slices.Sort(names)
		holders[fingerprint] = slices.Compact(names)
	}
	return holders
}

// rootAccountKey is one of the root account's own SSH keys, such as /root/.ssh/id_ed25519, on a machine that
// has lost its role in the cluster or may lose it later.
type rootAccountKey struct {
	fingerprint, file string
	machine           cluster.NodeID
	name              cluster.Name // name of the machine
	member            *state.Node  // the machine's node; nil if it is not in the cluster
	revocation        revocation
}

// indexLostKeys returns the root account's own SSH keys on former candidates and on drained, offline
// and removed nodes, indexed by fingerprint.
func (in Input) indexLostKeys() map[string][]rootAccountKey {
	return in.indexMachineKeys(func(k rootAccountKey) bool { return k.hasLostRole() && !k.isOnCandidate() })
}

// indexMachineKeys returns the keys in in.RootKeys for which isWanted returns true, indexed by
// fingerprint.
func (in Input) indexMachineKeys(isWanted func(rootAccountKey) bool) map[string][]rootAccountKey {
	demoted := map[cluster.NodeID]cluster.Version{}
	// The records are ordered oldest first, so each node ends up with its latest version.
	for i := range in.Revocations.Keys {
		k := &in.Revocations.Keys[i]
		isNodeCertificate := k.Holder.Kind == remaining.Node && k.Credential == remaining.Certificate
		if isNodeCertificate {
			demoted[k.Node] = k.Version
		}
	}

	index := map[string][]rootAccountKey{}
	for _, id := range slices.SortedFunc(maps.Keys(in.RootKeys), state.CompareID) {
		for fingerprint, file := range in.RootKeys[id].Files {
			k := rootAccountKey{fingerprint: fingerprint, file: file, machine: id, member: in.State.Node(id)}
			if k.member != nil {
				k.name = k.member.Name
				k.revocation.version = demoted[id]
			} else if t, ok := in.State.WasRemoved(id); ok {
				k.name = t.Name
				k.revocation.number = t.Removed.Unix()
				n := in.State.NodeByName(t.Name)
				hasRejoined := n != nil && in.RootKeys[n.UUID].hasKey(fingerprint)
				if hasRejoined {
					k.member = n
				}
			}

			if isWanted(k) {
				index[fingerprint] = append(index[fingerprint], k)
			}
		}
	}
	return index
}

// belongsTo reports whether k is a key of node n's own machine. It compares UUIDs rather than names,
// because a replaced machine has the same name as its replacement.
func (k rootAccountKey) belongsTo(n *state.Node) bool {
	return k.machine == n.UUID || (k.member != nil && k.member.UUID == n.UUID)
}

// hasLostRole reports whether the key's machine was demoted or removed, or is drained or offline.
func (k rootAccountKey) hasLostRole() bool {
	wasRevoked := k.revocation != (revocation{})
	return wasRevoked || (k.member != nil && isOutOfService(k.member))
}

func (k rootAccountKey) isOnCandidate() bool {
	return k.member != nil && k.member.Flags.MasterCandidate
}

func isOutOfService(n *state.Node) bool { return n.Flags.Drained || n.Flags.Offline }

// checkRootKeys records the authorized_keys lines and connections through which other machines can
// become root on this node with their own SSH keys. s specifies which machines' keys to look for.
func (m *member) checkRootKeys(s *rootKeySearch) {
	if len(s.lost) == 0 {
		return
	}

	for _, files := range m.heard.listKeyFiles() {
		s.addLines(m, files)
	}
	if r := m.heard.Report; r != nil {
		s.addConnections(m, r.Logins.Connections)
		s.addAccounts(m, cmp.Or(r.Search, &rpc.KeySearch{}).Accounts)
	}
}

// getRootKeySearch returns the search for root's own SSH keys of the machines that were demoted,
// drained, set offline or removed. It builds the search on first use.
func (a *assessment) getRootKeySearch() *rootKeySearch {
	if a.rootKeySearch == nil {
		a.rootKeySearch = a.newRootKeySearch(a.indexLostKeys())
	}
	return a.rootKeySearch
}

// getFullKeySearch is like getRootKeySearch, but covers the keys of all machines, whatever their role.
func (a *assessment) getFullKeySearch() *rootKeySearch {
	if a.fullKeySearch == nil {
		a.fullKeySearch = a.newRootKeySearch(a.indexMachineKeys(func(k rootAccountKey) bool { return k.name != "" }))
	}
	return a.fullKeySearch
}

// newRootKeySearch returns a search for the given keys, which are indexed by fingerprint. It deletes
// from that map the keys that the cluster has revoked, because other checks already report them.
func (a *assessment) newRootKeySearch(keys map[string][]rootAccountKey) *rootKeySearch {
	s := &rootKeySearch{assessment: a, lost: keys, owners: map[netip.Addr]*state.Node{}}
	maps.DeleteFunc(s.lost, func(fingerprint string, _ []rootAccountKey) bool { return a.byFingerprint[fingerprint] != nil })
	if len(s.lost) == 0 {
		return s
	}

	s.holders = a.IndexRootKeys()
	for _, n := range a.State.SortedNodes() {
		for _, address := range n.Addresses {
			s.owners[address] = n
		}
	}
	return s
}

// rootKeySearch searches the nodes' reports for access that other machines have through their root
// account's own SSH keys.
type rootKeySearch struct {
	*assessment
	lost    map[string][]rootAccountKey // the keys to search for, by fingerprint
	holders map[string][]cluster.Name   // for each fingerprint, all machines that have that key
	owners  map[netip.Addr]*state.Node  // the node to which each address belongs
}

func (s rootKeySearch) addLines(m *member, r *rpc.RootKeysReply) {
	n := m.node
	for _, line := range r.Keys {
		admitsRoot := r.NoLogin == "" && s.isLineInForce(n.UUID, line)
		if !admitsRoot {
			continue
		}

		for _, k := range s.lost[line.Key.Fingerprint()] {
			admitsOtherMachine := !k.belongsTo(n) && s.mayComeFrom(k, line.From)
			if admitsOtherMachine {
				m.addListed(s.describeLine(k, n, line))
			}
		}
	}
}

// mayComeFrom reports whether the machine with key k may satisfy the from= option of an authorized_keys
// line. The second argument holds the addresses in that option. A machine can have addresses that the
// cluster has not recorded, so only the addresses of other nodes are ruled out.
func (s rootKeySearch) mayComeFrom(k rootAccountKey, from []netip.Addr) bool {
	mayBeOwn := func(address netip.Addr) bool { return s.findOtherOwner(k, address) == nil }
	return len(from) == 0 || slices.ContainsFunc(from, mayBeOwn)
}

// findOtherOwner returns the node to which address belongs. It returns nil if the address belongs to no
// node, or to the machine with key k.
func (s rootKeySearch) findOtherOwner(k rootAccountKey, address netip.Addr) *state.Node {
	address = address.Unmap().WithZone("")
	isOwn := k.member != nil && slices.Contains(k.member.Addresses, address)
	if isOwn {
		return nil
	}
	return s.owners[address]
}

func (s rootKeySearch) describeLine(k rootAccountKey, n *state.Node, line rpc.RootKey) exposure {
	f := k.placeOn(n, remaining.SSHKey, "")
	f.setExpiry(line.Expires, s.Clocks.FindMargin(n.UUID))
	f.detail = fmt.Sprintf("line %d of %s has the key %s, which %s had in %s",
		line.Line, quote(line.File), k.fingerprint, k.name, k.file)
	if line.ForcesCommand() {
		f.detail += ", for a forced command"
	}

	deletion := adviseOnNode(n.Name, "delete the line with the key "+k.fingerprint)
	if plainPath().MatchString(line.File) {
		deletion.Advice += " from " + quote(line.File)
	}
	f.detail += s.describeOtherHolders(k)
	f.remedies = []finding.Remedy{
		deletion.WithCondition("if nobody needs it"),
		adviseDismissal("or if the machine may keep this access"),
	}
	return f
}

// describeOtherHolders returns a suffix for an entry's text that lists the other machines which also
// have key k, or "" if there are none.
func (s rootKeySearch) describeOtherHolders(k rootAccountKey) string {
	isSameMachine := func(name cluster.Name) bool { return name == k.name }
	others := slices.DeleteFunc(slices.Clone(s.holders[k.fingerprint]), isSameMachine)
	if len(others) == 0 {
		return ""
	}
	return "; the same key is on " + safetext.JoinItems(others, maxNames, ", ")
}

// addAccounts records the key file lines and connections through which another machine's key gives
// access to a non-root account on node m. It skips accounts that cannot become root, such as an account
// that receives backups.
func (s rootKeySearch) addAccounts(m *member, found []rpc.AccountKey) {
	for _, a := range found {
		for _, k := range s.lost[a.Key] {
			if a.Privilege == "" || k.belongsTo(m.node) {
				continue
			}

			credential, advice := classifyAccountKey(a)
			f := k.placeOn(m.node, credential, a.Account)
			f.detail = fmt.Sprintf("%s had %s in %s; %s", k.name, k.fingerprint, k.file, quote(a.Describe()))
			f.detail += s.describeOtherHolders(k)
			f.remedies = []finding.Remedy{
				adviseOnNode(m.node.Name, advice).WithCondition("if nobody needs it"),
				adviseDismissal("or if the machine may keep this access"),
			}
			m.addListed(f)
		}
	}
}

// addConnections records the connections to node m that use one of the SSH keys being searched for
// (s.lost). Several machines can have the same key. If a connection comes from the address of one node
// with the key, the connection is not attributed to the other machines.
func (s rootKeySearch) addConnections(m *member, connections []rpc.SSHConnection) {
	n := m.node
	for _, c := range connections {
		for _, k := range s.lost[c.Key] {
			if k.belongsTo(n) {
				continue
			}

			other := s.findOtherOwner(k, c.From.Addr())
			isFromOtherHolder := other != nil && s.RootKeys[other.UUID].hasKey(c.Key)
			if isFromOtherHolder {
				continue
			}

			f := k.placeOn(n, remaining.Connection, "")
			f.detail = fmt.Sprintf("the connection from %s since %s has the key %s, which %s had in %s",
				quote(c.DescribeOrigin()), c.Since.UTC().Format(time.RFC3339), k.fingerprint, k.name, k.file)
			f.remedies = []finding.Remedy{
				m.adviseKill(c),
				adviseDismissal("or if the machine may keep this access"),
			}
			m.addListed(f)
		}
	}
}

// placeOn returns a record which states that key k gives access to the given account on node n. An
// empty account name means root. Each pair of key and account gets its own entry in the list of
// remaining access, so that the administrator can dismiss the pairs separately.
func (k rootAccountKey) placeOn(n *state.Node, credential remaining.Credential, account string) exposure {
	qualifier := " " + k.fingerprint
	if account != "" {
		qualifier += " " + account
	}

	holder := remaining.Holder{Kind: remaining.Node, Name: string(k.name)}
	return exposure{
		entryKey: entryKey{
			holder:    holder,
			node:      n.UUID,
			reason:    remaining.MachineKey,
			class:     credential,
			qualifier: qualifier,
		},
		name:       n.Name,
		account:    account,
		severity:   remaining.Listed,
		credential: credential,
		keys:       []string{k.fingerprint},
		revocation: k.revocation,
	}
}
