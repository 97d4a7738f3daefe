// Package rolekeys makes and destroys the keys that this node has because it is a
// master candidate: root's SSH key, in package rootkey, and the keys of masterd.
//
// The master orders the keys before the map names the node. When a newer map takes the
// role away, this node destroys them itself, because nobody else can.
package rolekeys

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/pending"
	"rolekey/internal/wake"
	"rolekey/noded/identity"
	"rolekey/noded/rootkey"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// Masterd is masterd on this machine.
type Masterd interface {
	CreateKeys(context.Context, rpc.LocalKeysRequest) (rpc.CandidateKeys, error)
	// DestroyKeys destroys the keys also if masterd does not run.
	DestroyKeys(context.Context) (rpc.KeyDestroyReply, error)
	// Present lists the files that masterd has for a candidate.
	Present() ([]string, error)
}

// Config is what Keys needs.
type Config struct {
	Identity    identity.Identity
	View        func() *candmap.View
	Fresh       func() bool // is the map fresh?
	SSH         *rootkey.Set
	Masterd     Masterd
	Tell        func(context.Context, *candmap.View) error // tells masterd of the map
	Certificate string                                     // path of the candidate's certificate
	Now         func() time.Time                           // and FileTime is by the same clock
	FileTime    func(path string) (time.Time, error)
	Log         *zap.Logger
	Audit       func(ctx context.Context, act audit.Act, files []string, err error)
	Changed     func() // called when there are other SSH keys
}

// Keys are the keys of this node's role. All methods may be called concurrently.
type Keys struct {
	cfg  Config
	turn chan struct{} // held while keys are made or destroyed
	look chan struct{} // wakes Run
	lost atomic.Bool   // a newer map took the role away since noded started

	progress pending.Progress[sweepInput] // of Run
}

// New returns the keys of a node. The caller must start Run.
func New(cfg Config) *Keys {
	return &Keys{cfg: cfg, turn: make(chan struct{}, 1), look: make(chan struct{}, 1)}
}

func (k *Keys) begin(ctx context.Context) error {
	select {
	case k.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (k *Keys) end() { <-k.turn }

// Lose notes that a newer map took the role away.
func (k *Keys) Lose() { k.lost.Store(true) }

// Look makes Run check at once whether keys must be destroyed.
func (k *Keys) Look() { wake.Poke(k.look) }

// Listed returns the SSH keys of this node that the map lists.
func (k *Keys) Listed() []cluster.SSHKey { return k.listedIn(k.cfg.View()) }

func (k *Keys) listedIn(v *candmap.View) []cluster.SSHKey {
	if !k.cfg.Identity.Candidate(v) {
		return nil
	}
	return v.Map.Candidate(k.cfg.Identity.Node).SSH
}

// SSHMissing reports whether the map lists SSH keys of this node, and it has none
// of them.
func (k *Keys) SSHMissing() bool {
	listed := k.Listed()
	return len(listed) > 0 && !slices.ContainsFunc(k.cfg.SSH.Held(), func(h rootkey.Key) bool {
		return slices.ContainsFunc(listed, h.Public.Equal)
	})
}

// Files lists the files of the role that are on this machine.
func (k *Keys) Files() []string {
	masterd, _ := k.cfg.Masterd.Present()
	return append(k.cfg.SSH.Files(), masterd...)
}

// ServeCreate makes the keys that the master orders. The master repeats the order with
// the certificate for them.
func (k *Keys) ServeCreate(ctx context.Context, q *rpc.Request) (any, error) {
	var r rpc.KeyCreateRequest
	if err := q.Decode(&r); err != nil {
		return nil, err
	}

	if r.Incarnation != k.cfg.Identity.Incarnation {
		return nil, cluster.Errorf(cluster.CodeConflict,
			"the request is for incarnation %d of this node, but the node has incarnation %d",
			r.Incarnation, k.cfg.Identity.Incarnation).
			WithHint("the node was removed and added again: the request is older than that")
	}
	if err := checkOrder(r.SSHKey); err != nil {
		return nil, err
	}

	d, err := k.cfg.SSH.Prepare(ctx, r.SSHKey, k.cfg.Identity.Node)
	if err != nil {
		return nil, err
	}

	var keys rpc.CandidateKeys
	err = rpc.Effect(ctx, func() (err error) {
		keys, err = k.create(ctx, r, d)
		return err
	})
	k.cfg.Audit(ctx, audit.KeysCreated, nil, err)
	return keys, err
}

// checkOrder refuses an order for a key that cannot exist.
func checkOrder(o *rpc.SSHKeyOrder) error {
	if o == nil {
		return nil
	}
	bad := func(format string, args ...any) error {
		return cluster.Errorf(cluster.CodeBadFormat, "order of an SSH key: "+format, args...)
	}
	if spec, err := cluster.ParseSSHKeySpec(o.Type, o.Bits); err != nil || spec != o.SSHKeySpec {
		return bad("no such kind of key: %.40q of %d bits", o.Type, o.Bits)
	}
	if _, err := cluster.ParseSSHKeyStorage(string(o.Storage)); err != nil {
		return bad("%v", err)
	}
	if o.Shared != nil && !sshkeys.IsOf(*o.Shared, o.SSHKeySpec) {
		return bad("the shared key is not %s", o.SSHKeySpec)
	}
	return nil
}

// create first destroys the keys of a role that was lost. If a new role used them,
// whoever stole them would be a candidate again.
func (k *Keys) create(ctx context.Context, r rpc.KeyCreateRequest, d *rootkey.Draft) (keys rpc.CandidateKeys, err error) {
	if err := k.begin(ctx); err != nil {
		return keys, err
	}
	defer k.end()

	if v := k.cfg.View(); v.Map != nil && v.Map.IsScopeNode(k.cfg.Identity.Node) {
		return keys, cluster.Errorf(cluster.CodeConflict, "this node's map says that it is or was in a scope, so it makes no candidate keys").
			WithHint("root on the master can change that: gnt-node modify --master-capable=yes NODE")
	}

	if k.hasLost(k.cfg.View()) {
		reply, err := k.destroy(ctx)
		if err == nil && len(reply.Problems) > 0 {
			err = cluster.Errorf(cluster.CodeBusy, "%q", reply.Problems) // the master repeats the order
		}
		if err != nil {
			return keys, fmt.Errorf("destroy the keys of the role that was lost: %w", err)
		}
		k.lost.Store(false)
	}

	keys, err = k.cfg.Masterd.CreateKeys(ctx, k.request(rpc.LocalKeysRequest{Certificate: r.Certificate, Signing: r.Signing, Lock: r.Lock}))
	if err != nil || !k.wantsSSH(r) {
		return keys, err
	}

	err = k.createSSH(&keys, r.SSHKey, d)
	return keys, err
}

// request fills in who this node is.
func (k *Keys) request(r rpc.LocalKeysRequest) rpc.LocalKeysRequest {
	id := k.cfg.Identity
	r.Cluster = id.Cluster
	r.Node = id.Node
	r.Incarnation = id.Incarnation
	r.Name = id.NameIn(k.cfg.View())
	return r
}

// wantsSSH reports whether this node needs an SSH key. The order says so, because
// it is about the next map. Older masters do not say; then the present map decides.
func (k *Keys) wantsSSH(r rpc.KeyCreateRequest) bool {
	if r.SSHSetup != nil {
		return *r.SSHSetup
	}
	v := k.cfg.View()
	return v.Map != nil && slices.ContainsFunc(v.Map.Candidates, func(c candmap.Candidate) bool { return len(c.SSH) > 0 })
}

// createSSH adds the ordered SSH key to the answer. If the order is for the shared
// key, and this node lacks it, createSSH adds the recipient to which the master
// must seal it.
func (k *Keys) createSSH(keys *rpc.CandidateKeys, o *rpc.SSHKeyOrder, d *rootkey.Draft) error {
	id := k.cfg.Identity
	if o == nil {
		key, err := k.cfg.SSH.Ensure(id.Node)
		if err == nil {
			keys.SSH = []cluster.SSHKey{key}
		}
		return err
	}
	c := sshkeys.SealContext{Cluster: id.Cluster, Node: id.Node, Incarnation: id.Incarnation}
	key, recipient, err := k.cfg.SSH.Order(*o, c, k.Listed(), d)
	if err != nil {
		k.Look() // a part of the files may have been written
		return err
	}
	keys.Recipient = recipient
	if key != nil {
		keys.SSH = []cluster.SSHKey{*key}
	}
	k.cfg.Changed()
	return nil
}

// Renew makes the key for the next certificate of this candidate, or installs the
// certificate if there is one.
func (k *Keys) Renew(ctx context.Context, certificate []byte) (rpc.CandidateKeys, error) {
	if err := k.begin(ctx); err != nil {
		return rpc.CandidateKeys{}, err
	}
	defer k.end()
	if certificate == nil && !k.cfg.Identity.Candidate(k.cfg.View()) {
		return rpc.CandidateKeys{}, cluster.Errorf(cluster.CodeConflict, "this node is no master candidate")
	}
	return k.cfg.Masterd.CreateKeys(ctx, k.request(rpc.LocalKeysRequest{Certificate: certificate, Next: certificate == nil}))
}
