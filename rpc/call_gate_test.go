package rpc

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// TestLocalEndInVirtualTime: while the server waits for a call in flight, time passes for that
// call.
func TestLocalEndInVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		served := false
		g := &callGate{next: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			time.Sleep(time.Minute) // why-sleep: virtual time, which a blocked lock would stop
			served = true
		})}
		go g.ServeHTTP(nil, nil)
		synctest.Wait()
		if g.end(); !served || g.enter() {
			t.Errorf("the call was served: %t; or the closed gate lets another one in", served)
		}
	})
}
