package mapsync

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/internal/atomicfile"
	"rolekey/rpc"
)

// maxProof is the maximum size, in bytes, of the file that stores an overruled map with its signatures
// and roster.
const maxProof = 64 << 20

// proofKeeper holds this node's earlier map if a cluster recovery continued from an older one. It
// includes the map's signatures and roster. candmap.Keeper discards this data, but the master needs the
// data to find out which revoked access the recovery has restored.
type proofKeeper struct {
	pending atomic.Pointer[candmap.View] // view held just before a recovery; nil once SaveProof has evaluated it

	mu      sync.Mutex
	unsaved *rpc.OverruledProof
}

// proofFile returns the path of the file that stores the overruled map. It is separate from
// OverruledConfig.File, because earlier releases reject unknown fields there.
func (l *OverruledRecord) proofFile() string {
	return strings.TrimSuffix(l.cfg.File, ".json") + "-proof.json"
}

// SaveProof writes this node's earlier map to disk if a cluster recovery continued from an older one.
// It must be called before candmap.Keeper replaces its own copy of the node's earlier map on disk.
func (l *OverruledRecord) SaveProof() {
	p := &l.proof
	p.mu.Lock()
	defer p.mu.Unlock()

	if was := p.pending.Swap(nil); was != nil && l.wasOverruled(was.Map, l.cfg.Keeper.View()) {
		p.unsaved = l.collectProof(was)
	}
	if p.unsaved == nil {
		return
	}

	if err := atomicfile.WriteJSON(l.proofFile(), p.unsaved); err != nil {
		l.cfg.Log.Warn("the map that a recovery overruled is kept only in memory", zap.Error(err))
		return
	}
	p.unsaved = nil
}

func (l *OverruledRecord) collectProof(was *candmap.View) *rpc.OverruledProof {
	chain := slices.DeleteFunc(l.cfg.Keeper.Chain(), func(env candmap.Envelope) bool {
		m, err := candmap.DecodeMap(env.Payload)
		return err != nil || m.Epoch != was.Map.Epoch || !was.At().Newer(m.At())
	})
	proof := &rpc.OverruledProof{Maps: append(chain[max(0, len(chain)-candmap.MaxChain+1):], was.Map.Envelope)}
	if was.Complete() {
		proof.Docs = was.Roster.DocList()
	}
	return proof
}

// loadProof returns the overruled map with its signatures and roster, from memory or from disk. The
// result is empty if none is stored.
func (l *OverruledRecord) loadProof() (proof rpc.OverruledProof, err error) {
	l.SaveProof()
	l.proof.mu.Lock()
	defer l.proof.mu.Unlock()
	if l.proof.unsaved != nil {
		return *l.proof.unsaved, nil
	}

	text, err := atomicfile.ReadPlain(l.proofFile(), maxProof)
	if err == nil {
		err = json.Unmarshal(text, &proof)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return proof, fmt.Errorf("read %s: %w", l.proofFile(), err)
	}
	return proof, nil
}

// ServeProof implements rpc.MethodOverruledProof. It returns the map that a recovery has overruled,
// with its signatures and roster.
func (l *OverruledRecord) ServeProof(context.Context, *rpc.Request) (any, error) {
	return l.loadProof()
}

// ServeClaim implements rpc.MethodOverruled. It returns the version and hash of the newest overruled
// map. A map is overruled if a cluster recovery continued from an older map. ServeClaim checks the
// summary from Get as well as the stored copy of the map, because earlier releases saved only the
// summary.
func (l *OverruledRecord) ServeClaim(context.Context, *rpc.Request) (any, error) {
	claim := rpc.OverruledClaim{Epoch: l.cfg.Keeper.View().At().Epoch}
	proof, err := l.loadProof()
	if err != nil {
		return nil, err
	}

	if len(proof.Maps) > 0 {
		env := proof.Maps[len(proof.Maps)-1]
		m, err := candmap.DecodeMap(env.Payload)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", l.proofFile(), err)
		}
		claim.Version, claim.Hash = m.At(), env.Hash()
	}

	if told := l.Get(); told != nil && told.Version.Newer(claim.Version) {
		claim.Version, claim.Hash = told.Version, told.Hash
	}
	return claim, nil
}
