package lab

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"rolekey/cluster"
)

// The values of Config.Isolation. With IsolationLoopback, all nodes share the host and run as the
// current user. With IsolationNetns, which requires root, each node behaves like a separate machine.
const (
	IsolationLoopback = "loopback"
	IsolationNetns    = "netns"
)

// The names of a node's daemons, in the order in which they are started.
const (
	SSHD    = "sshd"
	Noded   = "noded"
	Masterd = "masterd"
	// All means all processes of a node, including SSH sessions.
	All = "all"
)

var daemonNames = []string{SSHD, Noded, Masterd}

// Domain is the domain of all nodes. ClusterName is the name of the cluster.
const (
	Domain      = "example"
	ClusterName = "dev." + Domain
)

// State describes a running cluster. It is stored as cluster.json in the cluster's directory.
type State struct {
	Isolation  string        `json:"isolation"`
	Namespaces bool          `json:"namespaces"` // whether the cluster has its own namespaces, which partitions need
	Reason     string        `json:"reason,omitempty"`
	Lax        string        `json:"strict_modes_off,omitempty"` // why sshd's StrictModes is off
	Dir        string        `json:"dir"`
	Bin        string        `json:"bin"`
	Holder     int           `json:"holder"` // pid of the cluster's supervisor process
	Ports      cluster.Ports `json:"ports"`
	Cuts       [][2]string   `json:"cuts"` // pairs of nodes that cannot reach each other
	Nodes      []Node        `json:"nodes"`
}

// Node describes one node of a running test cluster.
type Node struct {
	Name      string   `json:"name"`
	UUID      string   `json:"uuid"` // empty until the node has joined
	Address   string   `json:"address"`
	Addresses []string `json:"addresses"` // all addresses of the node, starting with Address
	SSHPort   int      `json:"ssh_port"`

	// Root is the host directory that holds the node's files. With IsolationLoopback it is passed to
	// the daemons as --root. With IsolationNetns its subdirectories are mounted at the standard paths
	// instead.
	Root string `json:"root"`
	User string `json:"user"`

	// Init is the pid of the first process in the node's namespaces. It is 0 unless the cluster uses
	// IsolationNetns.
	Init int  `json:"init,omitempty"`
	PIDs PIDs `json:"pids"`
}

// PIDs holds the process IDs of a node's daemons. A pid of 0 means that the daemon is not running.
type PIDs struct {
	Noded   int `json:"noded"`
	Masterd int `json:"masterd"`
	SSHD    int `json:"sshd"`
}

// Get returns the pid of a daemon by name.
func (p PIDs) Get(daemon string) int {
	switch daemon {
	case Noded:
		return p.Noded
	case Masterd:
		return p.Masterd
	case SSHD:
		return p.SSHD
	}
	return 0
}

func (p *PIDs) set(daemon string, pid int) {
	switch daemon {
	case Noded:
		p.Noded = pid
	case Masterd:
		p.Masterd = pid
	case SSHD:
		p.SSHD = pid
	}
}

// Node returns the node with this name, with or without the domain.
func (s *State) Node(name string) (Node, error) {
	for _, n := range s.Nodes {
		if n.Name == name || n.Name == name+"."+Domain {
			return n, nil
		}
	}
	return Node{}, kindf(kindUnknownNode, "no node %q in this cluster", name)
}

// Log returns the path of a daemon's log.
func (n Node) Log(daemon string) string {
	return filepath.Join(n.Root, "var/log/rolekey", daemon+".log")
}

// AuthorizedKeys returns the path of root's authorized_keys on the node.
func (n Node) AuthorizedKeys() string { return filepath.Join(n.Root, "root/.ssh/authorized_keys") }

// KnownHosts returns the path of root's known_hosts on the node.
func (n Node) KnownHosts() string { return filepath.Join(n.Root, "root/.ssh/known_hosts") }

// HostKey returns the path of the node's private SSH host key.
func (n Node) HostKey() string { return filepath.Join(n.Root, "etc/ssh/ssh_host_ed25519_key") }

// File converts a path on the node to the corresponding path on the host.
func (n Node) File(path string) string { return filepath.Join(n.Root, path) }

// Short returns the node's name without the domain, which is also the name of the node's directory.
func (n Node) Short() string { return strings.TrimSuffix(n.Name, "."+Domain) }

// readNodeUUID reads the node's current UUID from its identity file. The UUID changes when a node is
// removed from the cluster and added again.
func readNodeUUID(n Node) string {
	var id struct {
		Node string `json:"node"`
	}
	b, err := os.ReadFile(n.File("/var/lib/rolekey/node/identity.json"))
	if err != nil || json.Unmarshal(b, &id) != nil {
		return "" // the node is not a member of any cluster
	}
	return id.Node
}

// Paths inside a cluster's directory.
func socketPath(dir string) string    { return filepath.Join(dir, "holder.sock") }
func statePath(dir string) string     { return filepath.Join(dir, "cluster.json") }
func privateDir(dir string) string    { return filepath.Join(dir, ".devcluster") }
func holderLogPath(dir string) string { return filepath.Join(privateDir(dir), "holder.log") }

// ReadState reads DIR/cluster.json.
func ReadState(dir string) (*State, error) {
	b, err := os.ReadFile(statePath(dir))
	if err != nil {
		return nil, fmt.Errorf("read cluster state: %w", err)
	}
	s := new(State)
	if err := json.Unmarshal(b, s); err != nil {
		return nil, fmt.Errorf("read cluster state: %w", err)
	}
	return s, nil
}

// write replaces DIR/cluster.json atomically.
func (s *State) write() error {
	b, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return fmt.Errorf("encode cluster state: %w", err)
	}
	tmp := statePath(s.Dir) + ".new"
	if err := os.WriteFile(tmp, append(b, '\n'), 0o644); err != nil {
		return fmt.Errorf("write cluster state: %w", err)
	}
	if err := os.Rename(tmp, statePath(s.Dir)); err != nil {
		return fmt.Errorf("write cluster state: %w", err)
	}
	return nil
}
