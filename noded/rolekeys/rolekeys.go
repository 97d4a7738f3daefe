// Package rolekeys creates and destroys the keys that this node has because it is a master candidate:
// root's SSH key (see package rootkey), and masterd's keys.
//
// During a promotion, the master requests the keys before the map lists the node as a candidate. When a
// newer map demotes the node, the node destroys them itself, because nobody else can.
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
	"rolekey/internal/report/audit"
	"rolekey/internal/report/pending"
	"rolekey/internal/task"
	"rolekey/noded/identity"
	"rolekey/noded/rootkey"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// Masterd manages the keys of the masterd on this machine.
type Masterd interface {
	CreateKeys(context.Context, rpc.LocalKeysRequest) (rpc.CandidateKeys, error)
	// DestroyKeys destroys masterd's candidate keys, even if masterd is not running.
	DestroyKeys(context.Context) (rpc.KeyDestroyReply, error)
	// Present lists the existing files that belong to masterd's role as a candidate.
	Present() ([]string, error)
}

// Config holds the settings and dependencies of Keys.
type Config struct {
	Identity    identity.Identity
	View        func() *candmap.View
	Fresh       func() bool // reports whether the map's lease is still valid
	SSH         *rootkey.Set
	Masterd     Masterd
	Tell        func(context.Context, *candmap.View) error // sends the map to masterd
	Certificate string                                     // path of the candidate's certificate
	Now         func() time.Time                           // must use the same clock as FileTime
	FileTime    func(path string) (time.Time, error)
	Log         *zap.Logger
	Audit       func(ctx context.Context, act audit.Act, files []string, err error)
	Changed     func() // called when this node's SSH keys have changed
}

// Keys manages the keys that this node holds as a master candidate. All methods may be called
// concurrently.
type Keys struct {
	cfg     Config
	keyLock chan struct{} // a lock, held while keys are created or destroyed
	wakeRun chan struct{} // wakes Run
	lost    atomic.Bool   // true from a demotion (see Lose) until the keys are cleaned up

	progress pending.Progress[cleanupInput] // result of Run's latest pass, for ListPending
}

// New returns a Keys with the given configuration. The caller must start Run.
func New(cfg Config) *Keys {
	return &Keys{cfg: cfg, keyLock: make(chan struct{}, 1), wakeRun: make(chan struct{}, 1)}
}

func (k *Keys) lockKeys(ctx context.Context) error {
	select {
	case k.keyLock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (k *Keys) unlockKeys() { <-k.keyLock }

// Lose records that a new map has demoted this node, so that its candidate keys must be destroyed.
func (k *Keys) Lose() { k.lost.Store(true) }

// Look makes Run check at once whether keys must be destroyed.
func (k *Keys) Look() { task.Poke(k.wakeRun) }

// Listed returns the SSH keys of this node that the map lists.
func (k *Keys) Listed() []cluster.SSHKey { return k.listedIn(k.cfg.View()) }

func (k *Keys) listedIn(v *candmap.View) []cluster.SSHKey {
	if !k.cfg.Identity.Candidate(v) {
		return nil
	}
	return v.Map.Candidate(k.cfg.Identity.Node).SSH
}

// SSHMissing reports whether the map lists SSH keys for this node, but the node holds none of the
// private keys.
func (k *Keys) SSHMissing() bool {
	listed := k.Listed()
	return len(listed) > 0 && !slices.ContainsFunc(k.cfg.SSH.Held(), func(h rootkey.Key) bool {
		return slices.ContainsFunc(listed, h.Public.Equal)
	})
}

// Files lists the files on this machine that belong to the candidate role: the SSH key files and
// masterd's files.
func (k *Keys) Files() []string {
	masterd, _ := k.cfg.Masterd.Present()
	return append(k.cfg.SSH.Files(), masterd...)
}

// ServeCreate handles the master's request to create this node's candidate keys. The master later
// repeats the request with the certificate that it has issued for them.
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
	if r.SSHSetup && r.SSHKey == nil {
		return nil, cluster.Errorf(cluster.CodeBadFormat, "the request does not say which SSH key to create")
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

// checkOrder validates the master's request for an SSH key: its type, size and storage, and the type of
// a shared key. A nil request is valid.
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

// create creates the candidate keys that r requests. It first destroys any keys left from before a
// demotion: if they were reused, anybody who had stolen them would have a candidate's access again.
func (k *Keys) create(ctx context.Context, r rpc.KeyCreateRequest, d *rootkey.Draft) (keys rpc.CandidateKeys, err error) {
	if err := k.lockKeys(ctx); err != nil {
		return keys, err
	}
	defer k.unlockKeys()

	if v := k.cfg.View(); v.Map != nil && v.Map.IsScopeNode(k.cfg.Identity.Node) {
		return keys, cluster.Errorf(cluster.CodeConflict, "this node's map says that it is or was in a scope, so it makes no candidate keys").
			WithHint("if you trust the machine, root on the master can change that: gnt-node modify --master-capable=yes NODE")
	}

	if k.hasLost(k.cfg.View()) {
		reply, err := k.destroy(ctx)
		if err == nil && len(reply.Problems) > 0 {
			err = cluster.Errorf(cluster.CodeBusy, "%q", reply.Problems) // CodeBusy makes the master retry
		}
		if err != nil {
			return keys, fmt.Errorf("destroy the keys of the role that was lost: %w", err)
		}
		k.lost.Store(false)
	}

	keys, err = k.cfg.Masterd.CreateKeys(ctx, k.request(rpc.LocalKeysRequest{Certificate: r.Certificate, Signing: r.Signing, Lock: r.Lock}))
	if err != nil || !r.SSHSetup {
		return keys, err
	}

	err = k.createSSH(&keys, *r.SSHKey, d)
	return keys, err
}

// request returns r with this node's identity filled in.
func (k *Keys) request(r rpc.LocalKeysRequest) rpc.LocalKeysRequest {
	id := k.cfg.Identity
	r.Cluster = id.Cluster
	r.Node = id.Node
	r.Incarnation = id.Incarnation
	r.Name = id.NameIn(k.cfg.View())
	return r
}

// createSSH provides the SSH key that o requests, and adds the public key to the reply (the
// parameter keys). If o requests the cluster's shared key and this node lacks that key, createSSH
// instead adds a recipient key, to which the master must encrypt the shared key.
func (k *Keys) createSSH(keys *rpc.CandidateKeys, o rpc.SSHKeyOrder, d *rootkey.Draft) error {
	id := k.cfg.Identity
	c := sshkeys.SealContext{Cluster: id.Cluster, Node: id.Node, Incarnation: id.Incarnation}
	key, recipient, err := k.cfg.SSH.Order(o, c, k.Listed(), d)
	if err != nil {
		k.Look() // let Run clean up any partly written files
		return err
	}

	keys.Recipient = recipient
	if key != nil {
		keys.SSH = []cluster.SSHKey{*key}
	}
	k.cfg.Changed()
	return nil
}

// Renew performs one step of renewing this node's candidate certificate. If certificate is nil, it
// creates the key for the next certificate. Otherwise it installs certificate.
func (k *Keys) Renew(ctx context.Context, certificate []byte) (rpc.CandidateKeys, error) {
	if err := k.lockKeys(ctx); err != nil {
		return rpc.CandidateKeys{}, err
	}
	defer k.unlockKeys()
	if certificate == nil && !k.cfg.Identity.Candidate(k.cfg.View()) {
		return rpc.CandidateKeys{}, cluster.Errorf(cluster.CodeConflict, "this node is no master candidate")
	}
	return k.cfg.Masterd.CreateKeys(ctx, k.request(rpc.LocalKeysRequest{Certificate: certificate, Next: certificate == nil}))
}
