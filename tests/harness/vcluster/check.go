package vcluster

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Settle waits until Check finds no problem.
func (c *Cluster) Settle() {
	c.t.Helper()
	c.Await(Limit, c.Check)
}

// Check compares the replicated state with all running nodes. There must be one master,
// no unfinished job, and one fresh map everywhere with exactly the right candidates. The
// disk of each node must contain the files for its role and no other keys.
func (c *Cluster) Check() error {
	master, err := c.one()
	if err != nil {
		return err
	}
	st, err := master.Masterd().State()
	if err != nil {
		return err
	}
	if err := errors.Join(idle(st), checkIntent(st, master), c.checkVoters(st)); err != nil {
		return err
	}
	var errs []error
	for _, n := range c.Up() {
		if in := st.Node(n.ID); in == nil || in.Flags.Offline {
			continue // CheckGone checks these
		}
		if err := c.checkNode(n, st); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", n.Short(), err))
		}
	}
	return errors.Join(errs...)
}

// checkIntent checks only the replicated state.
func checkIntent(st *state.State, master *Node) error {
	head := st.HeadMap()
	var names []cluster.NodeID
	for _, e := range head.Candidates {
		names = append(names, e.UUID)
	}
	for _, n := range st.SortedNodes() {
		if n.Flags.MasterCandidate != slices.Contains(names, n.UUID) {
			return fmt.Errorf("%s: master_candidate=%t, in the map: %t", n.Name, n.Flags.MasterCandidate, slices.Contains(names, n.UUID))
		}
	}
	if head.Master != master.ID || st.Master != master.ID {
		return fmt.Errorf("map %s names another master than %s", head.At(), master.Short())
	}
	return nil
}

// checkVoters checks that the largest odd number of candidates that follow the master votes.
// Another candidate may still be a voter or not.
func (c *Cluster) checkVoters(st *state.State) error {
	follow, voters := 0, len(st.Voters())
	for _, n := range st.Candidates() {
		node := c.ByID(n.UUID)
		if node == nil || !node.Up() {
			continue
		}
		refused, err := node.refuses(st.Master)
		if err != nil {
			return fmt.Errorf("%s: %w", node.Short(), err)
		}
		if !refused {
			follow++
		}
	}
	want := min(follow-(follow+1)%2, candmap.MaxVoters)
	if voters%2 == 0 || voters < want {
		return fmt.Errorf("%d nodes vote, and %d candidates follow the master", voters, follow)
	}
	return nil
}

// refuses reports whether root on this node has evicted a candidate.
func (n *Node) refuses(id cluster.NodeID) (bool, error) {
	list, err := n.evicted()
	return slices.ContainsFunc(list, func(e rpc.Eviction) bool { return e.Node == id }), err
}

// evicted returns the candidates that root on this node has evicted.
func (n *Node) evicted() ([]rpc.Eviction, error) {
	var r rpc.EvictReply
	err := n.local.Do(n.c.t.Context(), "GET", rpc.LocalEvict, nil, &r)
	return r.Evicted, err
}

func (c *Cluster) checkNode(n *Node, st *state.State) error {
	v, err := n.View()
	if err != nil {
		return err
	}
	head := st.HeadMap()
	switch want := st.Head(); {
	case v.Map.Hash() != want.Hash:
		return fmt.Errorf("it holds another map than %s", want.Version)
	case !v.Fresh:
		return errors.New("its map is stale")
	}
	return errors.Join(n.checkKeys(entryOf(head, n.ID)), n.checkAuthorized(head))
}

func entryOf(m *candmap.Map, id cluster.NodeID) *candmap.Candidate {
	for i := range m.Candidates {
		if m.Candidates[i].UUID == id {
			return &m.Candidates[i]
		}
	}
	return nil
}

// checkKeys compares the keys on disk with the node's entry in the map, which is nil for
// a normal node. Keys of an interrupted promotion may remain for some minutes. They are
// harmless, because no map lists them and they have no certificate.
func (n *Node) checkKeys(entry *candmap.Candidate) error {
	cert, err := os.ReadFile(n.at.CandidateCert())
	has := err == nil
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	switch {
	case entry == nil && has:
		return errors.New("a normal node holds a candidate's certificate")
	case entry == nil:
		return nil
	case !has:
		return errors.New("the candidate lacks its certificate")
	}
	der, err := pemOf(cert)
	if err != nil {
		return err
	}
	if !slices.Contains(entry.Client, cluster.DigestOf(der)) {
		return errors.New("the candidate holds another certificate than the map names")
	}
	for _, f := range []string{n.at.SigningKey(), n.at.CandidateKey(), n.at.Keyring(), n.at.RaftDB()} {
		if _, err := os.Lstat(f); err != nil {
			return fmt.Errorf("the candidate lacks a file: %w", err)
		}
	}
	return n.checkSSHKey(entry)
}

func (n *Node) checkSSHKey(entry *candmap.Candidate) error {
	if len(entry.SSH) == 0 {
		return nil
	}
	text, err := os.ReadFile(n.at.SSHPublicKey())
	if st, stErr := n.c.State(); stErr == nil && st.Params.SSH().Storage == cluster.StorageAgent {
		return nil // noded has it in memory
	}
	if err != nil {
		return fmt.Errorf("the candidate lacks its SSH key: %w", err)
	}
	key, _, _, _, err := ssh.ParseAuthorizedKey(text)
	if err != nil {
		return err
	}
	for _, k := range entry.SSH {
		if bytes.Equal(k.Blob, key.Marshal()) {
			return nil
		}
	}
	return errors.New("the candidate's SSH key is not the one in the map")
}

func candidateFiles(at paths.Layout) []string {
	return []string{
		at.SigningKey(), at.CandidateKey(), at.CandidateCert(), at.Keyring(), at.RaftDB(), at.SnapshotDir(), at.SSHKey(), at.SSHPublicKey(),
	}
}

// Leftovers lists the files on the node's disk that only a candidate may have.
func (n *Node) Leftovers() []string {
	var left []string
	for _, f := range candidateFiles(n.at) {
		if _, err := os.Lstat(f); err == nil {
			left = append(left, strings.TrimPrefix(f, n.at.Root))
		}
	}
	return left
}

// checkAuthorized compares Rolekey's lines of root's authorized_keys with the map.
func (n *Node) checkAuthorized(m *candmap.Map) error {
	have, err := n.authorized(func(comment string) bool { return strings.HasPrefix(comment, "rolekey:") })
	if err != nil {
		return err
	}
	var want []string
	for _, e := range m.Candidates {
		if m.SSHReach == cluster.ReachNone || m.SSHReach == cluster.ReachMaster && e.UUID != m.Master {
			continue
		}
		for _, k := range e.SSH {
			want = append(want, string(k.Blob))
		}
	}
	for _, p := range m.ListPeopleOn(n.ID) {
		if p.Until.IsZero() || n.now().Before(p.Until) {
			for _, k := range p.SSH {
				want = append(want, string(k.Blob))
			}
		}
	}
	slices.Sort(have)
	slices.Sort(want)
	if !slices.Equal(have, want) {
		return fmt.Errorf("authorized_keys has %d keys, the map %d, or they are others", len(have), len(want))
	}
	return nil
}

// Authorized returns the blobs of all keys in root's authorized_keys.
func (n *Node) Authorized() ([]string, error) {
	return n.authorized(func(string) bool { return true })
}

func (n *Node) authorized(counts func(comment string) bool) ([]string, error) {
	text, err := os.ReadFile(n.AuthorizedKeys())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return keysWith(text, counts), err
}

// keysIn returns the blobs of the keys in a text with the format of authorized_keys.
func keysIn(text []byte) []string { return keysWith(text, func(string) bool { return true }) }

// keysWith returns those whose comment counts.
func keysWith(text []byte, counts func(comment string) bool) []string {
	var keys []string
	for {
		key, comment, _, rest, err := ssh.ParseAuthorizedKey(text)
		if err != nil { // only comments are left
			return keys
		}
		if text = rest; counts(comment) {
			keys = append(keys, string(key.Marshal()))
		}
	}
}

// CheckForks fails the test if a node has evidence of two maps with the same version.
func (c *Cluster) CheckForks() {
	c.t.Helper()
	for _, n := range c.Nodes {
		entries, err := os.ReadDir(n.at.EvidenceDir())
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			c.t.Fatal(err)
		}
		if len(entries) > 0 {
			c.t.Errorf("%s keeps evidence of a fork", n.Short())
		}
	}
}
