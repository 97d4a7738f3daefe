package recovery

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/task"
	"rolekey/pki"
	"rolekey/rpc"
)

// versionTimeout is the timeout for asking one node for its map version.
const versionTimeout = 5 * time.Second

var errOtherMachine = errors.New("another machine answers at its address")

// answer is a node's reply to the query for its current map.
type answer struct {
	rpc.HealthReply
	node   candmap.RosterNode
	pinned bool  // true if the node's TLS key is listed in the newest available roster
	err    error // set if the node gave no usable reply
}

// askVersions asks each node in the newest available roster which map it holds. The nodes reveal no
// more than that, because this machine is not a cluster member yet.
func (r *Recovery) askVersions(ctx context.Context, a *archive) ([]answer, error) {
	client, err := rpc.NewClient(rpc.ClientConfig{LocalAddr: r.LocalAddr, Dial: r.Dial, Log: r.Log})
	if err != nil {
		return nil, err
	}
	defer client.Close()
	answers := task.Map(a.findRoster().Nodes(), task.Unlimited, func(n candmap.RosterNode) answer { return askVersion(ctx, client, n, a.newest) })
	return answers, context.Cause(ctx)
}

// findRoster returns the newest available roster: the one supplied with newer maps, or else the
// backup's.
func (a *archive) findRoster() *candmap.Roster {
	if a.roster != nil {
		return a.roster
	}
	return a.State.Roster()
}

// askVersion asks node n which map it holds. The node is authenticated by its key in the roster of the
// map m, so authentication fails if the node has renewed its certificate since then. An unauthenticated
// answer is accepted only if it reports a newer or conflicting map. Such an answer can at worst cause
// the restore to be refused.
func askVersion(ctx context.Context, client *rpc.Client, n candmap.RosterNode, m *candmap.Verified) answer {
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()

	var presented atomic.Pointer[x509.Certificate]
	to := rpc.Target{Addr: netip.AddrPortFrom(n.Addresses[0], n.Ports.Noded), Expect: func(cs tls.ConnectionState) error {
		if len(cs.PeerCertificates) != 1 {
			return errOtherMachine
		}
		if id, err := pki.Identify(cs.PeerCertificates[0]); err != nil || id.Node != n.UUID {
			return errOtherMachine
		}
		presented.Store(cs.PeerCertificates[0])
		return nil
	}}

	got := answer{node: n}
	if err := client.Call(ctx, to, rpc.MethodHealth, "", nil, &got.HealthReply); err != nil {
		return answer{node: n, err: err}
	}

	cert := presented.Load()
	got.pinned = cert != nil && slices.Contains(n.Server, pki.PinOf(cert))
	if cert == nil || (!got.pinned && !got.isNewer(m)) {
		return answer{node: n, err: errOtherMachine}
	}
	return got
}

// confirms reports whether the node is authenticated and holds exactly the map m. The hash must match
// as well as the version, because the keys of former voters could sign a different map with the same
// version.
func (n answer) confirms(m *candmap.Verified) bool {
	return n.pinned && n.Version == m.At() && n.Hash == m.Hash
}

// contradicts reports whether the node holds a map with the same version as m but a different hash.
func (n answer) contradicts(m *candmap.Verified) bool {
	return n.Version == m.At() && !n.Hash.IsZero() && n.Hash != m.Hash
}

// isNewer reports whether the node's map may contain changes that m lacks, because it has a higher
// version or conflicts with m.
func (n answer) isNewer(m *candmap.Verified) bool { return n.Version.Newer(m.At()) || n.contradicts(m) }

// isMaster reports whether the node appears to be a running master, according to m or to a newer map
// that the node holds. A master whose masterd is locked or stopped also appears to be running until its
// lease expires.
func (n answer) isMaster(m *candmap.Verified) bool {
	leads := n.node.UUID == m.Master
	if reportsRole := !n.Hash.IsZero(); reportsRole && n.isNewer(m) {
		leads = n.Master
	}
	return leads && n.pinned && n.Fresh
}

// suggestsMaster reports whether the answer indicates that a master is still running under a newer map
// than m. The answering node must hold such a map with an unexpired lease. It must also either claim to
// be the master, or be a candidate in m. The lease of a regular node is no evidence, because a lease
// stays valid for a while after the master is lost.
func (n answer) suggestsMaster(m *candmap.Verified) bool {
	wasCandidate := n.pinned && m.Candidate(n.node.UUID) != nil
	return n.Fresh && n.isNewer(m) && (n.Master || wasCandidate)
}

// describeProblem explains why the node's answer does not confirm map m. It returns "" if the answer
// confirms m or simply reports a different version.
func (n answer) describeProblem(m *candmap.Verified) string {
	switch {
	case n.err != nil:
		return n.err.Error()
	case !n.pinned:
		return "this answer is unauthenticated, because no map at hand has the node's key"
	case n.Version.IsZero():
		return "it holds no map"
	case n.contradicts(m):
		return fmt.Sprintf("its map has another hash, %s, so one of the two may be forged", n.Hash)
	case n.Version == m.At() && n.Hash.IsZero():
		return "its release reports no hash, so it confirms nothing; noded status on the node shows the hash"
	}
	return ""
}

// selectNames returns the sorted names of the nodes whose answers satisfy test. The result is never
// nil.
func (a *archive) selectNames(test func(answer, *candmap.Verified) bool) []cluster.Name {
	names := []cluster.Name{}
	for _, n := range a.answers {
		if test(n, a.newest) {
			names = append(names, n.node.Name)
		}
	}
	slices.Sort(names)
	return names
}

// listRefusals returns the reasons to refuse the restore that follow from the nodes' answers, the most
// certain first. A reason is either a newer map or a running master.
func (a *archive) listRefusals(req *rpc.RestoreRequest) []rpc.RestoreRefusal {
	list := []rpc.RestoreRefusal{}
	if i := slices.IndexFunc(a.answers, func(n answer) bool { return n.isNewer(a.newest) }); i >= 0 && !req.IgnoreNewer {
		list = append(list, refuseNewer(a.answers[i], a.newest))
	}

	if req.IgnoreRunningMaster {
		return list
	}
	if names := a.selectNames(answer.isMaster); len(names) > 0 {
		return slices.Insert(list, 0, refuseTakeover(fmt.Sprintf("the master, %s, is running", names[0])))
	}
	if names := a.selectNames(answer.suggestsMaster); len(names) > 0 {
		return append(list, refuseTakeover(fmt.Sprintf("%s says that a master is running", names[0])))
	}
	return list
}

func refuseNewer(n answer, m *candmap.Verified) rpc.RestoreRefusal {
	text := fmt.Sprintf("%s holds map %s, and the newest at hand is %s: "+
		"people and nodes that were removed since would come back", n.node.Name, n.Version, m.At())
	if problem := n.describeProblem(m); problem != "" {
		text += " (" + problem + ")"
	}
	return rpc.RestoreRefusal{Reason: rpc.ReasonNewerMap, Error: cluster.Errorf(cluster.CodeMapOlder, "%s", text).
		WithHint("copy /var/lib/rolekey/map from that node and give it with --maps; or, if that node lies, --ignore-newer")}
}

func refuseTakeover(evidence string) rpc.RestoreRefusal {
	return rpc.RestoreRefusal{
		Reason: rpc.ReasonRunningMaster,
		Error: cluster.Errorf(cluster.CodeConflict, "%s, or was within the last lease: a restore would take over its cluster", evidence).
			WithHint("to rehearse, give --dry-run. If the master is locked, unlock it " + finding.IfNotStolen + ", " +
				"or wait until the lease has ended. " +
				"If most voters are lost, follow docs/runbooks.rst#runbook-lost-majority; if the master is hostile, " +
				"docs/runbooks.rst#runbook-hostile-master. To take the cluster over and discard its state, give --ignore-running-master"),
	}
}
