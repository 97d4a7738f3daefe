// Package seeded fixes the random seed of property tests, so that they try the same cases in each run.
// Import it for this side effect. Set the environment variable RAPID_SEED to choose another seed, or to
// 0 for a random one, as `make fuzz` does.
package seeded

import (
	"flag"
	"os"

	_ "pgregory.net/rapid" // registers the flag rapid.seed
)

func init() {
	if os.Getenv("RAPID_SEED") != "" {
		return
	}
	if err := flag.Set("rapid.seed", "1"); err != nil {
		panic(err)
	}
}
