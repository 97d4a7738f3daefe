package masterd

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

type fakeRaft struct {
	state   atomic.Pointer[state.State]
	changed chan struct{}
}

func (r *fakeRaft) State() *state.State    { return r.state.Load() }
func (r *fakeRaft) Watch() <-chan struct{} { return r.changed }

// TestLostAddressEndsReadsAndKeepsChanges: when the master role moves, a change at the cluster address
// keeps its context and its listener, and a waiting read ends.
func TestLostAddressEndsReadsAndKeepsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		self := &membership{}
		self.UUID = cluster.NodeID{1}
		params := state.Params{MasterAddress: &cluster.MasterAddress{Address: netip.MustParsePrefix("192.0.2.9/24")}}
		raft := &fakeRaft{changed: make(chan struct{})}
		raft.state.Store(&state.State{Master: self.UUID, Params: params})

		wait := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		s := &server{rapiServerConfig: rapiServerConfig{Handler: wait, Self: self, Raft: raft, Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}}
		var listens atomic.Bool
		go s.followAddress(t.Context(), func(ctx context.Context, _ netip.AddrPort) {
			listens.Store(true)
			<-ctx.Done()
			listens.Store(false)
		})
		synctest.Wait()

		request := func(method, local string) (closes bool, ended *atomic.Bool) {
			ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(local)})
			w := httptest.NewRecorder()
			ended = new(atomic.Bool)
			go func() {
				s.ServeHTTP(w, httptest.NewRequestWithContext(ctx, method, "/", nil))
				ended.Store(true)
			}()
			synctest.Wait()
			return w.Header().Get("Connection") == "close", ended
		}
		readCloses, read := request(http.MethodGet, "192.0.2.9")
		changeCloses, change := request(http.MethodPost, "192.0.2.9")
		ownCloses, own := request(http.MethodGet, "192.0.2.1")
		if !readCloses || !changeCloses || ownCloses || read.Load() {
			t.Errorf("closes after a read: %t, a change: %t, at the own address: %t; read ended: %t", readCloses, changeCloses, ownCloses, read.Load())
		}

		raft.state.Store(&state.State{Master: cluster.NodeID{2}, Params: params})
		raft.changed <- struct{}{}
		synctest.Wait()
		if !read.Load() || change.Load() || own.Load() || !listens.Load() {
			t.Errorf("ended: read %t, change %t, read at the own address %t; listens: %t", read.Load(), change.Load(), own.Load(), listens.Load())
		}

		time.Sleep(cluster.AddressHandoverLimit)
		synctest.Wait()
		if listens.Load() {
			t.Error("the listener outlives the handover")
		}
	})
}
