package lab

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"rolekey/cluster"
)

// Isolations. With loopback, the nodes share the machine and its user. With netns, each
// node is like a separate machine; only root can create these.
const (
	IsolationLoopback = "loopback"
	IsolationNetns    = "netns"
)

// Daemons of a node, in the order of their start.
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

// State is the content of DIR/cluster.json.
type State struct {
	Isolation  string        `json:"isolation"`
	Namespaces bool          `json:"namespaces"` // false: no partitions
	Reason     string        `json:"reason,omitempty"`
	Lax        string        `json:"strict_modes_off,omitempty"` // why sshd's StrictModes is off
	Dir        string        `json:"dir"`
	Bin        string        `json:"bin"`
	Holder     int           `json:"holder"` // pid
	Ports      cluster.Ports `json:"ports"`
	Cuts       [][2]string   `json:"cuts"` // pairs of nodes that cannot reach each other
	Nodes      []Node        `json:"nodes"`
}

// Node is one node of State.
type Node struct {
	Name      string   `json:"name"`
	UUID      string   `json:"uuid"` // empty until the node has joined
	Address   string   `json:"address"`
	Addresses []string `json:"addresses"` // all of them, Address first
	SSHPort   int      `json:"ssh_port"`
	// Root is the --root of the node's daemons. With isolation netns the daemons have none,
	// and Root is the path of the node's own files on this machine.
	Root string `json:"root"`
	User string `json:"user"`
	// Init is the first process in the node's namespaces (only with isolation netns).
	Init int  `json:"init,omitempty"`
	PIDs PIDs `json:"pids"`
}

// PIDs are the running daemons of a node; 0 means not running.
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

// File returns the path on this machine of a file of the node.
func (n Node) File(path string) string { return filepath.Join(n.Root, path) }

// Short returns the name without the domain. The node's folder has this name.
func (n Node) Short() string { return strings.TrimSuffix(n.Name, "."+Domain) }

// joinedAs returns the UUID that the node has in its cluster. It changes when a node is
// removed and added again.
func joinedAs(n Node) string {
	var id struct {
		Node string `json:"node"`
	}
	b, err := os.ReadFile(n.File("/var/lib/rolekey/node/identity.json"))
	if err != nil || json.Unmarshal(b, &id) != nil {
		return "" // it is in no cluster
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
