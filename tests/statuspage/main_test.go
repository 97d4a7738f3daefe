package statuspage

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

//testsum:alone these tests start real daemons
//testsum:noquick

// clusterDir is the folder of the cluster, in the process that runs the tests.
var clusterDir string

func TestMain(m *testing.M) {
	lab.Main(map[string]lab.Helper{"tests": func(args []string) int {
		clusterDir = args[0]
		os.Args = append(os.Args[:1], args[1:]...)
		return m.Run()
	}})
	flag.Parse()
	_, missing := exec.LookPath("chromium")
	if missing != nil || !kit.NeedsCluster(suite.Systems) {
		os.Exit(m.Run())
	}
	code, err := runInside()
	if err != nil {
		fmt.Fprintln(os.Stderr, "statuspage:", err)
		code = 1
	}
	os.Exit(code)
}

// runInside starts a cluster and runs this program again inside.
func runInside() (code int, err error) {
	ctx := context.Background()
	c, err := lab.Up(ctx, lab.Config{Nodes: 5, CandidatePoolSize: 3, MapLease: 15 * time.Second, Progress: os.Stderr})
	if err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, c.Down(ctx)) }()
	return kit.Inside(ctx, c, "tests", os.Args[1:]...)
}
