package overruled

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

// maxProof limits the size of the file with the proof.
const maxProof = 64 << 20

// proofKeeper holds the overruled map with its signatures and its roster. The keeper of maps
// drops them, and the master needs them to find out what the recovery gave back.
type proofKeeper struct {
	pending atomic.Pointer[candmap.View] // held when the epoch changed; nil: it is judged

	mu      sync.Mutex
	unsaved *rpc.OverruledProof
}

// proofFile is a file of its own, because earlier releases read Config.File strictly.
func (l *Record) proofFile() string { return strings.TrimSuffix(l.cfg.File, ".json") + "-proof.json" }

// SaveProof writes an overruled map to disk. Call it before the keeper replaces that map there.
func (l *Record) SaveProof() {
	p := &l.proof
	p.mu.Lock()
	defer p.mu.Unlock()
	if was := p.pending.Swap(nil); was != nil && l.knewMore(was.Map, l.cfg.Keeper.View()) {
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

func (l *Record) collectProof(was *candmap.View) *rpc.OverruledProof {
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

// loadProof returns the proof, which is empty if there is none.
func (l *Record) loadProof() (proof rpc.OverruledProof, err error) {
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

// ServeProof implements rpc.MethodOverruledProof.
func (l *Record) ServeProof(context.Context, *rpc.Request) (any, error) { return l.loadProof() }

// ServeClaim implements rpc.MethodOverruled. A map that an earlier release noted has no proof.
func (l *Record) ServeClaim(context.Context, *rpc.Request) (any, error) {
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
