package verify

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// facts asks all nodes that answered about their files and their environment, and checks
// the answers. Nodes of an earlier release do not support this.
func (c *check) facts(ctx context.Context) {
	found := c.settledFacts(ctx)
	c.answered(func(n *state.Node, a rpc.NodeState) {
		f, ok := found[n.UUID]
		if !ok {
			return
		}
		for _, m := range f.Modes {
			f := c.node(n, CodeNodeFileCheck, "%s", m)
			if f.cure(RepairNode, "gnt-cluster verify --repair"); strings.HasSuffix(m, rpc.SymbolicLink) {
				f.cure(RepairNone, "on %s: replace the link by the file itself, with owner root and mode 0600", n.Name) // noded does not follow links
			}
		}
		if len(f.Unsaved) > 0 { // all of them have the same cause, the disk
			c.node(n, CodeNodeMap, "uses its candidate map but cannot save it: %s: after a restart it would use an older one", f.Unsaved[0]).
				cure(RepairNone, diskRemedy, n.Name)
		}
		for _, d := range f.Derived {
			if c.keyless[n.UUID] {
				break // ssh's configuration names its key
			}
			c.node(n, CodeNodeSSH, "%s", d).cure(RepairNode, "gnt-cluster verify --repair")
		}
		for _, p := range f.Plain {
			if len(f.Derived) == 0 && !c.keyless[n.UUID] { // otherwise the missing key is the reason
				c.line("WARNING", CodeNodeSSH, "node", string(n.Name), p).
					cure(RepairNone, "on %s: do what the line says, and try: ssh NODE true; gnt-cluster ssh %s works all the same, and so do command and copyfile", n.Name, n.Name)
			}
		}
		for _, k := range f.Shut {
			f := c.node(n, CodeNodeSSH, "does not accept the SSH key of %s from %s: %s", c.name(k.Node), k.Address, k.Why)
			f.cure(RepairNode, "gnt-cluster verify --repair")
			c.explains(f, refused, n.UUID, k.Node)
		}
		c.reportMachine(n, a, f)
		c.copies(n, f)
		if len(f.Unsearched) > 0 {
			c.tell(fmt.Sprintf("  - NOTICE: node %s: too many files to search all of them for private keys: %s.", n.Name, plain(strings.Join(f.Unsearched, ", "))))
		}
	})
	c.gossip(found)
	c.files(found)
}

// diskRemedy is the advice for a node that cannot save its map.
const diskRemedy = "on %s: free space for /var/lib/rolekey, or mount its disk writable (see df, dmesg); the node then continues by itself"

// Nodes write derived files soon after they enforce a map, and gossip hears of a node that
// has just started a moment later. So what differs is looked at again.
const (
	factsTries = 7
	factsPause = 300 * time.Millisecond
)

// settledFacts repeats the question until the files of all nodes are equal and gossip
// reaches them all, or until it is clear that this does not happen.
func (c *check) settledFacts(ctx context.Context) map[cluster.NodeID]rpc.NodeFacts {
	for try := 1; ; try++ {
		found, failed := c.askFacts(ctx)
		if try == factsTries || alike(found) && c.allHeard(found) && !slices.ContainsFunc(slices.Collect(maps.Values(found)), derivedDiffers) {
			c.tellFailed(failed)
			return found
		}
		select {
		case <-time.After(factsPause):
		case <-ctx.Done():
			return found
		}
	}
}

// derivedDiffers reports whether a file for ssh differs from the roster. noded may be
// about to repair it.
func derivedDiffers(f rpc.NodeFacts) bool { return len(f.Derived) > 0 }

// allHeard reports whether gossip on each node reaches all that answered.
func (c *check) allHeard(found map[cluster.NodeID]rpc.NodeFacts) bool {
	at := make(map[cluster.NodeID]int, len(found))
	for id := range found {
		at[id] = len(at)
	}
	for _, f := range found {
		if len(c.unheard(f, at)) > 0 {
			return false
		}
	}
	return true
}

func alike(found map[cluster.NodeID]rpc.NodeFacts) bool {
	var first map[string]cluster.Digest
	for _, f := range found {
		files := maps.Clone(f.Files)
		delete(files, releaseFile) // it differs for as long as an upgrade takes
		if first == nil {
			first = files
		}
		if !maps.Equal(first, files) {
			return false
		}
	}
	return true
}

func (c *check) askFacts(ctx context.Context) (map[cluster.NodeID]rpc.NodeFacts, map[cluster.NodeID]error) {
	ctx, cancel := context.WithTimeout(ctx, c.patience())
	defer cancel()
	req := rpc.FactsRequest{Keys: []cluster.SSHKey{}, Unreached: c.tellsUnreached()}
	for _, e := range c.held.Candidates {
		for _, k := range e.SSH {
			if !slices.ContainsFunc(req.Keys, k.Equal) {
				req.Keys = append(req.Keys, k)
			}
		}
	}
	var mu sync.Mutex
	var wg task.Fanout
	found, failed := map[cluster.NodeID]rpc.NodeFacts{}, map[cluster.NodeID]error{}
	c.answered(func(n *state.Node, _ rpc.NodeState) {
		wg.Go(func() {
			f, err := c.ask.Facts(ctx, n.UUID, req)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed[n.UUID] = err
				return
			}
			f.Files = derived(f)
			found[n.UUID] = f
			if f.NoHooks {
				c.idle.Add(n.UUID)
			}
		})
	})
	wg.Wait()
	return found, failed
}

func (c *check) tellFailed(failed map[cluster.NodeID]error) {
	c.answered(func(n *state.Node, _ rpc.NodeState) {
		switch err := failed[n.UUID]; {
		case err == nil:
		case cluster.CodeOf(err) == cluster.CodeNotFound:
			c.line("WARNING", CodeNodeVersion, "node", string(n.Name), "its release cannot report its files; upgrade it")
		default:
			c.node(n, CodeNodeRPC, "while asking for its files: %v", err)
		}
	})
}

// copies reports private keys of root in places where only a manual copy can have put
// them.
func (c *check) copies(n *state.Node, f rpc.NodeFacts) {
	for _, k := range f.Copies {
		owner := "a master candidate"
		for _, e := range c.held.Candidates {
			if slices.ContainsFunc(e.SSH, k.Key.Equal) {
				owner = string(e.Name)
			}
		}
		f := c.node(n, CodeNodeKey, "A copy of the private SSH key of %s (%s) is in %s: remove it, and replace the key with 'gnt-cluster renew-crypto --new-ssh-keys'", owner, sshkeys.Fingerprint(k.Key), k.Path)
		if slices.Contains(c.answers[n.UUID].KeyFiles, k.Path) { // noded destroys this one
			f.cure(RepairKeys, "gnt-cluster verify --repair")
			f.then("gnt-cluster renew-crypto --new-ssh-keys, because whoever put the key there may have a copy")
			continue
		}
		f.cure(RepairNone, "on %s: shred -u %s; on the master: gnt-cluster renew-crypto --new-ssh-keys", n.Name, shellWord(k.Path))
	}
}

// files compares the files that must be equal on all nodes.
func (c *check) files(found map[cluster.NodeID]rpc.NodeFacts) {
	names := map[string]bool{}
	for _, f := range found {
		for name := range f.Files {
			names[name] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		c.file(name, found)
	}
}

// releases returns the releases that write a file. Others may not know it.
func (c *check) releases(name string, found map[cluster.NodeID]rpc.NodeFacts) map[string]bool {
	know := map[string]bool{}
	c.answered(func(n *state.Node, a rpc.NodeState) {
		if _, ok := found[n.UUID].Files[name]; ok {
			know[a.Software] = true
		}
	})
	return know
}

// file reports a file that differs, with Ganeti's texts.
func (c *check) file(name string, found map[cluster.NodeID]rpc.NodeFacts) {
	know := c.releases(name, found)
	if name != releaseFile {
		c.fileOf(name, found, func(software string) bool { return know[software] })
		return
	}
	for _, release := range slices.Sorted(maps.Keys(know)) {
		c.fileOf(name, found, func(software string) bool { return software == release })
	}
}

// fileOf compares a file on the nodes that run certain releases.
func (c *check) fileOf(name string, found map[cluster.NodeID]rpc.NodeFacts, runs func(software string) bool) {
	var missing []string
	holders := map[cluster.Digest][]string{}
	c.answered(func(n *state.Node, a rpc.NodeState) {
		f, ok := found[n.UUID]
		if !ok || a.Version != c.held.At() || len(f.Unsaved) > 0 || !runs(a.Software) {
			return // it has an old map or a full disk, which is already reported
		}
		if d, ok := f.Files[name]; ok {
			holders[d] = append(holders[d], string(n.Name))
		} else {
			missing = append(missing, string(n.Name))
		}
	})
	if len(missing) > 0 {
		c.report(CodeClusterFileCheck, "cluster", "", "File %s is missing from node(s) %s", name, some(missing)).cure(RepairPush, "gnt-cluster redist-conf")
	}
	if len(holders) < 2 {
		return
	}
	variants := make([]string, 0, len(holders))
	for _, d := range slices.SortedFunc(maps.Keys(holders), func(a, b cluster.Digest) int {
		return strings.Compare(holders[a][0], holders[b][0])
	}) {
		variants = append(variants, fmt.Sprintf("variant %d on %s", len(variants)+1, some(holders[d])))
	}
	c.report(CodeClusterFileCheck, "cluster", "", "File %s found with %d different checksums (%s)", name, len(holders), strings.Join(variants, "; ")).cure(RepairPush, "gnt-cluster redist-conf")
}

// voting compares the nodes in raft with those in the map.
func (c *check) voting(ctx context.Context) {
	c.section("Verifying voters")
	v := c.settledVoting(ctx)
	for _, id := range v.MapVoters {
		if !slices.Contains(v.RaftVoters, id) {
			c.report(CodeClusterConfig, "node", c.name(id), "It is a voter in the candidate map, but not in raft")
		}
	}
	for _, id := range v.RaftVoters {
		if !slices.Contains(v.MapVoters, id) {
			c.line("WARNING", CodeClusterConfig, "node", c.name(id), "it is a voter in raft, but not in the candidate map yet: a change of the voters is running or was interrupted")
		}
	}
	inRaft := append(slices.Clone(v.RaftVoters), v.RaftNonvoters...)
	for _, id := range v.Candidates {
		switch {
		case !slices.Contains(inRaft, id):
			c.report(CodeClusterConfig, "node", c.name(id), "It is a master candidate, but not a member of raft: it receives no changes")
		case c.estranged[id]: // already reported
		case v.Trouble != nil && v.Trouble(id) != "":
			c.report(CodeClusterConfig, "node", c.name(id), "It cannot vote: %s", v.Trouble(id)).
				cure(RepairNone, diskRemedy, c.name(id))
		case !v.Reachable(id):
			c.line("WARNING", CodeClusterConfig, "node", c.name(id), "its master daemon has not answered recently").
				cure(RepairNone, "on %s: systemctl restart rolekey-masterd", c.name(id))
		case slices.Contains(v.RaftNonvoters, id) && !v.CaughtUp(id):
			c.line("WARNING", CodeClusterConfig, "node", c.name(id), "its copy of the raft log is not up to date")
		}
	}
	for _, id := range inRaft {
		if !slices.Contains(v.Candidates, id) {
			c.report(CodeClusterConfig, "node", c.name(id), "It is a member of raft, but not a master candidate")
		}
	}
	switch {
	case len(v.Candidates) == 1:
	case len(v.MapVoters) == 1:
		then := "only the recovery key can make another node master"
		if c.s.Recovery.Threshold == 0 {
			then = "no other node can become master, because there is no recovery key"
		}
		c.tell("  - NOTICE: only one node votes: if it is lost, " + then + ".")
	case v.Spare() < 1:
		c.tell("  - NOTICE: no other voter may fail: without a majority of the voters, nothing can be changed.")
	}
}

// The voters follow a change of roles in the background, for so long at most.
const (
	votingTries = 15
	votingPause = 200 * time.Millisecond
)

// settledVoting waits a moment for a running change of the voters. During the change, the
// cluster may not survive the loss of one.
func (c *check) settledVoting(ctx context.Context) roles.View {
	for try := 1; ; try++ {
		v := c.ask.Voting(ctx)
		behind := slices.ContainsFunc(v.Candidates, func(id cluster.NodeID) bool {
			_, heard := c.answers[id] // do not wait for a node that is down
			return heard && !c.estranged[id] && id != v.Leader && (!v.Reachable(id) || !v.CaughtUp(id))
		})
		if try == votingTries || !behind && roles.NextVoters(v).Kind == roles.VoterNone {
			return v
		}
		select {
		case <-time.After(votingPause):
		case <-ctx.Done():
			return v
		}
	}
}

func (c *check) name(id cluster.NodeID) string {
	if n := c.s.Node(id); n != nil {
		return string(n.Name)
	}
	return id.String()
}

// open reports admission strings with which machines can still join.
func (c *check) open() {
	for _, r := range c.s.LiveAdmissions(c.now) {
		c.tell(fmt.Sprintf("  - NOTICE: an admission string for %s is valid until %s ('gnt-node tokens list').", r.Name, r.Expires.UTC().Format(time.RFC3339)))
	}
}
