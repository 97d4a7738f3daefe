package jobend

import (
	"testing"
	"time"

	"rolekey/masterd/rapi/wire"
)

// While a node may trust the old map, more than its services is late, and the report must name the ends.
func TestLateServicesHideNoRemainingTrust(t *testing.T) {
	for left, want := range map[time.Duration]bool{-time.Hour: true, time.Hour: false} {
		end := time.Now().Add(left)
		n := wire.Unreachable{Node: "n3", Answer: "late", RPCUntil: &end, SSHUntil: &end, GrantsUntil: new(end.Add(24 * time.Hour))}
		if got := hasOnlyLateServices(n); got != want {
			t.Errorf("with trust that ends in %v, only services are late: %t, want %t", left, got, want)
		}
	}
}
