package vcluster

import (
	"cmp"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// seedVariable names the variable of the environment that selects other random choices.
const seedVariable = "ROLEKEY_VCLUSTER_SEED"

// NewRand returns the source of a test's random choices, and prints its seed. The choices depend
// only on the seed, which is 1 by default, and on the name of the test. The order in which
// goroutines run still differs from run to run.
func NewRand(t testing.TB) *rand.Rand {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv(seedVariable), "1"), 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", seedVariable, err)
	}
	t.Logf("%s=%d", seedVariable, seed)
	name := fnv.New64a()
	name.Write([]byte(t.Name()))
	return rand.New(rand.NewPCG(seed, name.Sum64()))
}
