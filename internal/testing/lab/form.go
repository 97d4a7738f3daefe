package lab

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/internal/task"
)

// defaultPool is the default candidate pool size of Ganeti and Rolekey.
const defaultPool = 5

// maxVoters is how many candidates of a cluster can vote.
const maxVoters = 7

// form creates a cluster from the nodes, with the same commands as an administrator.
func (c *Cluster) form(ctx context.Context, cfg Config, nodes []Node) error {
	ctx, cancel := context.WithTimeout(ctx, cfg.FormLimit)
	defer cancel()
	first := nodes[0]
	fmt.Fprintf(c.progress, "%s: init %s\n", first.Name, ClusterName)
	if _, err := c.step(ctx, first, "", initCommand(cfg, first)...); err != nil {
		return c.explain(err, first)
	}
	pool := cmp.Or(cfg.CandidatePoolSize, defaultPool)
	if err := c.admitAll(ctx, nodes, max(pool, joinsAtOnce)); err != nil {
		return err
	}
	fmt.Fprintf(c.progress, "waiting for one map on all nodes\n")
	uuids, err := c.converge(ctx, first, len(nodes), min(len(nodes), pool))
	if err != nil {
		return c.explain(err, nodes[:min(3, len(nodes))]...)
	}
	return c.do(ctx, request{Op: opIdentify, UUIDs: uuids})
}

func initCommand(cfg Config, first Node) []string {
	argv := []string{"gnt-cluster", "init", ClusterName, "--node-name", first.Name}
	for _, a := range first.Addresses {
		argv = append(argv, "--address", a)
	}
	namesRecipient := func(arg string) bool { return strings.HasPrefix(arg, "--recovery-recipient") }
	if !slices.ContainsFunc(cfg.InitArgs, namesRecipient) {
		argv = append(argv, "--no-recovery-key")
	}
	if cfg.NoSSH {
		argv = append(argv, "--no-ssh-setup")
	}
	if cfg.CandidatePoolSize != 0 {
		argv = append(argv, "--candidate-pool-size", itoa(cfg.CandidatePoolSize))
	}
	if cfg.MapLease != 0 {
		argv = append(argv, "--map-lease", cfg.MapLease.String())
	}
	return append(argv, cfg.InitArgs...)
}

// joinsAtOnce is how many nodes of a large cluster join at the same time, as they do with Ansible's forks.
const joinsAtOnce = 10

// admitAll adds the first nodes one after another, so that they become the candidates.
func (c *Cluster) admitAll(ctx context.Context, nodes []Node, inOrder int) error {
	groups := slices.Collect(slices.Chunk(nodes[1:min(inOrder, len(nodes))], 1))
	for _, group := range slices.AppendSeq(groups, slices.Chunk(nodes[min(inOrder, len(nodes)):], joinsAtOnce)) {
		if err := c.admitGroup(ctx, nodes[0], group); err != nil {
			return c.explain(err, nodes[0], group[0])
		}
	}
	return nil
}

// admitGroup makes the join tokens on the master, and then lets the nodes join at the same time.
func (c *Cluster) admitGroup(ctx context.Context, first Node, group []Node) (err error) {
	tokens := map[string]string{}
	for _, n := range group {
		fmt.Fprintf(c.progress, "%s: join\n", n.Name)
		if tokens[n.Name], err = c.stepOnMaster(ctx, first, "gnt-node", "add", n.Name); err != nil {
			return err
		}
	}
	return errors.Join(task.Map(group, task.Unlimited, func(n Node) error {
		_, err := c.step(ctx, n, tokens[n.Name], "noded", "join", "-")
		return err
	})...)
}

// The exit codes of a command that has not reached a master in office.
const (
	exitNoQuorum  = 4
	exitNotMaster = 11
)

type stepError struct {
	error
	code int
}

// stepOnMaster is step for a command that may be repeated. It begins at a node, and follows the master's role.
// If ctx ends, the error includes the last answer.
func (c *Cluster) stepOnMaster(ctx context.Context, on Node, argv ...string) (out string, err error) {
	ended := task.Retry(ctx, task.Backoff{First: 20 * time.Millisecond, Max: time.Second}, func() (bool, error) {
		answer, stepErr := c.step(ctx, on, "", argv...)
		if stepErr != nil && ctx.Err() != nil {
			return true, errors.Join(stepErr, context.Cause(ctx))
		}
		out, err = answer, stepErr
		if failed, _ := errors.AsType[stepError](err); failed.code != exitNoQuorum && failed.code != exitNotMaster {
			return true, nil
		}
		on = c.findMaster(ctx, on)
		return false, nil
	})
	return out, errors.Join(err, ended)
}

// findMaster returns the master that a node names, or else that node.
func (c *Cluster) findMaster(ctx context.Context, ask Node) Node {
	name, _ := c.step(ctx, ask, "", "gnt-cluster", "getmaster")
	if master, err := c.Node(ctx, strings.TrimSpace(name)); err == nil {
		return master
	}
	return ask
}

// step runs one command, which must succeed. It does not show the input, which may be an
// join token.
func (c *Cluster) step(ctx context.Context, n Node, input string, argv ...string) (string, error) {
	r, err := c.Run(ctx, Cmd{Node: n.Name, Args: argv, Stdin: strings.NewReader(input)})
	if err != nil {
		return "", fmt.Errorf("on %s: %w", n.Name, err)
	}
	if r.Code != 0 {
		return "", stepError{fmt.Errorf("on %s: %s: exit code %d: %s", n.Name, strings.Join(argv, " "), r.Code, strings.TrimSpace(r.Stderr)), r.Code}
	}
	return r.Stdout, nil
}

// clusterMap is the part of gnt-cluster map --json that says whether all nodes
// hold one fresh map.
type clusterMap struct {
	Candidates []struct {
		Voter bool `json:"voter"`
	} `json:"candidates"`
	Nodes []struct {
		UUID    string          `json:"uuid"`
		Name    string          `json:"name"`
		Version json.RawMessage `json:"version"`
		Hash    string          `json:"hash"`
		Fresh   bool            `json:"fresh"`
	} `json:"nodes"`
}

// Voters returns how many of the candidates vote once a cluster has settled. Before that,
// it may not survive the loss of one.
func Voters(candidates int) int { return min((candidates+1)/2*2-1, maxVoters) }

// settled returns nil if all nodes have the same fresh map with the right numbers of
// candidates and voters. Otherwise it says what is missing.
func (m *clusterMap) settled(nodes, candidates int) error {
	if len(m.Nodes) != nodes {
		return fmt.Errorf("%d nodes of %d", len(m.Nodes), nodes)
	}
	if len(m.Candidates) != candidates {
		return fmt.Errorf("%d candidates of %d", len(m.Candidates), candidates)
	}
	votes := 0
	for _, c := range m.Candidates {
		if c.Voter {
			votes++
		}
	}
	if want := Voters(candidates); votes != want {
		return fmt.Errorf("%d voters of %d", votes, want)
	}
	for _, n := range m.Nodes {
		switch {
		case !n.Fresh:
			return fmt.Errorf("%s holds no fresh map", n.Name)
		case n.Hash == "" || n.Hash != m.Nodes[0].Hash || !slices.Equal(n.Version, m.Nodes[0].Version):
			return fmt.Errorf("%s holds version %s (%.12s), %s holds %s (%.12s)", n.Name, n.Version, n.Hash,
				m.Nodes[0].Name, m.Nodes[0].Version, m.Nodes[0].Hash)
		}
	}
	return nil
}

// AwaitMap waits until gnt-cluster map on the given node shows the given numbers of nodes
// and candidates, with the same fresh map on all nodes, and with all the votes.
func (c *Cluster) AwaitMap(ctx context.Context, node string, nodes, candidates int) error {
	n, err := c.Node(ctx, node)
	if err != nil {
		return err
	}
	_, err = c.converge(ctx, n, nodes, candidates)
	return err
}

// converge asks, at growing intervals, until the map has settled. It returns
// the nodes' UUIDs.
func (c *Cluster) converge(ctx context.Context, on Node, nodes, candidates int) (map[string]string, error) {
	var last error
	var uuids map[string]string
	err := task.Retry(ctx, task.Backoff{First: 20 * time.Millisecond, Max: time.Second}, func() (bool, error) {
		m, err := c.readMap(ctx, on)
		if err == nil {
			err = m.settled(nodes, candidates)
		}
		if err == nil {
			uuids = m.uuids()
		} else if ctx.Err() == nil {
			last, on = err, c.findMaster(ctx, on) // only it knows the maps of all nodes
		}
		return err == nil, nil
	})
	if err != nil {
		return nil, fmt.Errorf("wait for one map on all nodes: %w: last answer: %v", ctx.Err(), last)
	}
	return uuids, nil
}

func (c *Cluster) readMap(ctx context.Context, on Node) (*clusterMap, error) {
	out, err := c.step(ctx, on, "", "gnt-cluster", "map", "--json")
	if err != nil {
		return nil, err
	}
	m := new(clusterMap)
	if err := json.Unmarshal([]byte(out), m); err != nil {
		return nil, fmt.Errorf("read gnt-cluster map: %w", err)
	}
	return m, nil
}

func (m *clusterMap) uuids() map[string]string {
	out := map[string]string{}
	for _, n := range m.Nodes {
		out[n.Name] = n.UUID
	}
	return out
}

// explain prints the last lines of the logs on the nodes where a step failed.
func (c *Cluster) explain(err error, nodes ...Node) error {
	for _, n := range nodes {
		for _, name := range []string{Noded, Masterd} {
			fmt.Fprintf(c.progress, "--- %s: %s\n%s\n", n.Name, n.Log(name), tail(n.Log(name), 20))
		}
	}
	return err
}
