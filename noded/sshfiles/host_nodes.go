package sshfiles

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

const (
	// hostNodesFile is the file in the node directory that stores hostNodes, one UUID on each line. The
	// Debian package reads it when it is purged.
	hostNodesFile = "host_nodes"

	// maxHostNodes is the number of nodes that hostNodes keeps. It is four times the size of the largest
	// cluster.
	maxHostNodes = 16384
)

// hostNodes is the set of nodes that the roster lists or has listed. With it, noded recognizes its
// lines in known_hosts after another program has moved them, even if their node was removed since.
type hostNodes struct {
	path    string
	log     *zap.Logger
	order   []cluster.NodeID // oldest first
	set     map[cluster.NodeID]bool
	unsaved bool
}

// openHostNodes reads the stored set, and adds the nodes of the stored roster. Either may be missing:
// lines of unknown nodes then stay in known_hosts, and DescribeStrayHosts reports them.
func (f *Files) openHostNodes() *hostNodes {
	h := &hostNodes{path: filepath.Join(f.cfg.Paths.NodeDir(), hostNodesFile), log: f.cfg.Log, set: map[cluster.NodeID]bool{}}
	text, _ := atomicfile.ReadPlainStart(h.path, 1<<20)
	for word := range strings.FieldsSeq(string(text)) {
		if id, err := cluster.ParseUUID(word); err == nil {
			h.add(id)
		}
	}
	h.unsaved = false

	if roster, err := candmap.ReadStoredRoster(f.cfg.Paths.MapDir()); err == nil {
		for _, n := range roster.Nodes() {
			h.add(n.UUID)
		}
	}
	return h
}

func (h *hostNodes) has(id cluster.NodeID) bool { return h.set[id] }

func (h *hostNodes) add(id cluster.NodeID) {
	if !h.set[id] {
		h.set[id] = true
		h.order = append(h.order, id)
		h.unsaved = true
	}
}

// record adds the nodes of hosts to the set, and saves the set if it has grown. A failure is only
// logged, because the set in memory is complete, and the next call tries again.
func (h *hostNodes) record(hosts []sshkeys.Host) {
	for _, host := range hosts {
		h.add(host.Node)
	}
	if !h.unsaved {
		return
	}

	var text []byte
	for _, id := range h.order[max(0, len(h.order)-maxHostNodes):] {
		text = append(text, id.String()+"\n"...)
	}

	err := atomicfile.Write(h.path, text, atomicfile.Derived(0o600))
	if err != nil {
		h.log.Warn("the list of nodes in known_hosts cannot be saved", zap.Error(err))
	}
	h.unsaved = err != nil
}

// DescribeStrayHosts returns a message about the lines in known_hosts that Rolekey wrote for nodes that
// this node does not know, or "" if there are none. noded leaves such lines alone, because they may be
// another cluster's.
func (f *Files) DescribeStrayHosts(ctx context.Context, v *candmap.View) string {
	f.mu.Lock()
	defer f.mu.Unlock()

	// Differences and State report if the settings or the file cannot be read.
	set, err := f.cfg.SSHD.Settings(ctx)
	if err != nil || v.Roster == nil || !sshd.Managed(v) {
		return ""
	}
	text, _ := readKeys(set.KnownHosts.Path)
	block, _ := f.makeHostBlock(v.Map.Cluster, nil)

	nodes := slices.DeleteFunc(block.ListStrayNodes(text), func(id cluster.NodeID) bool { return v.Roster.Node(id) != nil })
	if len(nodes) == 0 {
		return ""
	}

	comments := sshkeys.Comment(nodes[0])
	if len(nodes) > 1 {
		comments += fmt.Sprintf(" and %d more", len(nodes)-1)
	}
	return fmt.Sprintf("%s has lines outside Rolekey's block with the comment %s; "+
		"delete them if they are left from removed nodes, or else change their comment", set.KnownHosts.Path, comments)
}
