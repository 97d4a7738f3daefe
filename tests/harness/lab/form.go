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

// joinsAtOnce is the number of nodes of a large cluster that join concurrently, as they would in a
// parallel Ansible run.
const joinsAtOnce = 10

// admitAll joins all nodes after nodes[0] to the cluster. The nodes before index inOrder join one at a
// time, so that the first nodes become the master candidates. The rest join in concurrent groups of
// joinsAtOnce.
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

// Exit codes with which a command reports that it did not reach an active master.
const (
	exitNoQuorum  = 4
	exitNotMaster = 11
)

type stepError struct {
	error
	code int
}

// stepOnMaster runs a command that must reach the master and is safe to repeat. It tries the given node
// first. While the command exits with exitNoQuorum or exitNotMaster, it looks up the current master and
// retries there. If ctx is done first, the error includes that of the last attempt.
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

// findMaster returns the master that the given node reports. If it gets no usable answer, it returns
// the given node.
func (c *Cluster) findMaster(ctx context.Context, ask Node) Node {
	name, _ := c.step(ctx, ask, "", "gnt-cluster", "getmaster")
	if master, err := c.Node(ctx, strings.TrimSpace(name)); err == nil {
		return master
	}
	return ask
}

// step runs a command on node n and returns its standard output. A non-zero exit code is an error. The
// argument input is the command's standard input. It may be a join token, so errors never include it.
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

// clusterMap holds the fields of the output of "gnt-cluster map --json" that are needed to check that
// all nodes have the same fresh map.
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

// Voters returns the number of voters that a cluster with the given number of master candidates
// eventually has. Until it has that many, the cluster may not survive the loss of a candidate.
func Voters(candidates int) int { return min((candidates+1)/2*2-1, maxVoters) }

// settled returns nil if the cluster has the expected numbers of nodes, candidates and voters, and all
// nodes have the same fresh map. Otherwise the error describes the first unmet condition.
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

// AwaitMap waits until "gnt-cluster map" shows the given numbers of nodes and candidates, the matching
// number of voters, and the same fresh map on all nodes. It starts by running the command on the named
// node.
func (c *Cluster) AwaitMap(ctx context.Context, node string, nodes, candidates int) error {
	n, err := c.Node(ctx, node)
	if err != nil {
		return err
	}
	_, err = c.converge(ctx, n, nodes, candidates)
	return err
}

// converge polls "gnt-cluster map" with backoff until the cluster has the given numbers of nodes and
// candidates, and all nodes have the same fresh map. It returns the nodes' UUIDs by name.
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
			last, on = err, c.findMaster(ctx, on) // only the master knows which map each node has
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
