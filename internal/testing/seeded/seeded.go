// Package seeded makes property tests try the same cases in each run. A package with such tests
// imports it for this effect. RAPID_SEED selects other cases, and 0 random ones, as in `make fuzz`.
package seeded

import (
	"flag"
	"os"

	_ "pgregory.net/rapid" // it defines the flag
)

func init() {
	if os.Getenv("RAPID_SEED") != "" {
		return
	}
	if err := flag.Set("rapid.seed", "1"); err != nil {
		panic(err)
	}
}
