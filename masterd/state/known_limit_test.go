package state

import (
	"testing"
	"time"
)

func TestKnownKeysInUseOutlastTheLimit(t *testing.T) {
	now := time.Unix(1e9, 0)
	known := knownKeys{
		{Kind: KeySecret, Secrets: []string{"few"}, Holders: make([]KeyHolder, 1)},
		{Kind: KeySecret, Secrets: []string{"many"}, Holders: make([]KeyHolder, maxKeyHolders)},
		{Kind: KeySecret, Holders: make([]KeyHolder, 1), WasExposed: true},
	}

	known.limit(nil, now)
	if len(known) != 2 || len(known[0].Holders) != 1 || len(known[1].Holders) != 0 || !known[1].Omitted.Equal(now) {
		t.Errorf("%d records are left; want those in use, the larger one without its holders", len(known))
	}
}
