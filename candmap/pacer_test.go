package candmap

import (
	"testing"
	"time"
)

func TestOnlyABurstWaits(t *testing.T) {
	const least = time.Second
	for nodes, want := range map[int]time.Duration{5: least, 32: 3 * time.Second, 4000: maxInterval} {
		var p Pacer
		now := time.Unix(1e9, 0)
		first, second, later := p.reserveRound(nodes, least, now), p.reserveRound(nodes, least, now.Add(least)), p.reserveRound(nodes, least, now.Add(time.Minute))
		if first != least || second != want || later != least {
			t.Errorf("%d nodes: %v, %v, %v", nodes, first, second, later)
		}
	}
}
