package access

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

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
// from that map the candidates' keys that the cluster has revoked, because other checks already report
// them. A person's revoked key stays, because those checks list it only under the person's name.
func (a *assessment) newRootKeySearch(keys map[string][]rootAccountKey) *rootKeySearch {
	s := &rootKeySearch{assessment: a, lost: keys, owners: map[netip.Addr]*state.Node{}}
	maps.DeleteFunc(s.lost, func(fingerprint string, _ []rootAccountKey) bool {
		k := a.byFingerprint[fingerprint]
		return k != nil && !isPersonalSSHKey(k)
	})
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
		// NoLogin is also set for "PermitRootLogin forced-commands-only", which admits a line with a command.
		mayLogIn := r.NoLogin == "" || line.ForcesCommand()
		admitsRoot := mayLogIn && s.isLineInForce(n.UUID, line)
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
// line. The parameter from holds the addresses in that option. A machine can have addresses that
// the cluster has not recorded, so only the addresses of other nodes are ruled out.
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

func (s rootKeySearch) describeLine(k rootAccountKey, n *state.Node, line rpc.RootKey) accessPath {
	f := k.placeOn(n, remaining.SSHKey, "")
	f.setExpiry(line.Expires, s.Clocks.FindMargin(n.UUID))
	f.detail = fmt.Sprintf("line %d of %s has the key %s, which %s had in %s",
		line.Line, quote(line.File), k.fingerprint, k.describeMachine(), k.file)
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
		k.adviseDismissal(),
	}
	return f
}

// describeOtherHolders returns a suffix for an entry's text that lists the other machines which also
// have key k, or "" if there are none.
func (s rootKeySearch) describeOtherHolders(k rootAccountKey) string {
	namesakeHasKey := k.hasNamesake && s.RootKeys[s.State.NodeByName(k.name).UUID].hasKey(k.fingerprint)
	isSameMachine := func(name cluster.Name) bool { return name == k.name && !namesakeHasKey }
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
			f := s.placeKey(k, m.node, credential, a.Account)
			f.detail = fmt.Sprintf("%s had %s in %s; %s", k.describeMachine(), k.fingerprint, k.file, quote(a.Describe()))
			f.detail += s.describeOtherHolders(k)
			f.remedies = []finding.Remedy{
				adviseOnNode(m.node.Name, advice).WithCondition("if nobody needs it"),
				k.adviseDismissal(),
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

			f := s.placeKey(k, n, remaining.Connection, "")
			f.detail = fmt.Sprintf("the connection from %s since %s has the key %s, which %s had in %s",
				quote(c.DescribeOrigin()), c.Since.UTC().Format(time.RFC3339), k.fingerprint, k.describeMachine(), k.file)
			f.remedies = []finding.Remedy{
				m.adviseKill(c),
				k.adviseDismissal(),
			}
			m.addListed(f)
		}
	}
}

// placeKey is like k.placeOn, but marks a connection as dismissed if the administrator has dismissed
// the line that admits it. A machine that may keep its access would otherwise cause a warning whenever
// it logs in.
func (s rootKeySearch) placeKey(k rootAccountKey, n *state.Node, credential remaining.Credential, account string) accessPath {
	f := k.placeOn(n, credential, account)
	if credential == remaining.Connection {
		f.cause = s.findDismissedLine(k, n, account)
	}
	return f
}

// findDismissedLine returns the ID of a dismissed entry about a line that admits key k to account on
// node n, or "" if there is none. The line may be Rolekey's own line for an administrator.
func (s rootKeySearch) findDismissedLine(k rootAccountKey, n *state.Node, account string) string {
	for _, other := range s.lost[k.fingerprint] {
		// Machines with one name and one key share an entry, whose ID depends on the latest revocation.
		mayGiveID := other.name == k.name && !k.revocation.replaces(other.revocation)
		if !mayGiveID {
			continue
		}

		if id := computeID([]accessPath{other.placeOn(n, remaining.SSHKey, account)}); s.dismissed[id] {
			return id
		}

		id := computeID([]accessPath{other.placeInMap()})
		if account == "" && s.dismissed[id] && s.State.GivesKey(n.UUID, k.fingerprint) {
			return id
		}
	}
	return ""
}

// adviseDismissal returns the remedy that dismisses an entry about key k.
func (k rootAccountKey) adviseDismissal() finding.Remedy {
	if k.hasNamesake {
		return adviseDismissal("or if the machine may keep this access, is erased, or has only changed its address")
	}
	return adviseDismissal("or if the machine may keep this access")
}

// placeOn returns a record which states that key k gives access to the given account on node n. An
// empty account name means root.
func (k rootAccountKey) placeOn(n *state.Node, credential remaining.Credential, account string) accessPath {
	f := k.describeAccess(credential, account)
	f.node = n.UUID
	f.name = n.Name
	return f
}

// describeAccess returns a record of the access that key k gives to account, without a node. Each pair
// of key and account gets its own entry in the list of remaining access, so that the administrator can
// dismiss the pairs separately.
func (k rootAccountKey) describeAccess(credential remaining.Credential, account string) accessPath {
	qualifier := " " + k.fingerprint
	if account != "" {
		qualifier += " " + account
	}

	return accessPath{
		entryKey: entryKey{
			holder:    remaining.Holder{Kind: remaining.Node, Name: string(k.name)},
			reason:    remaining.MachineKey,
			class:     credential,
			qualifier: qualifier,
		},
		account:    account,
		severity:   remaining.Listed,
		credential: credential,
		keys:       []string{k.fingerprint},
		revocation: k.revocation,
	}
}
