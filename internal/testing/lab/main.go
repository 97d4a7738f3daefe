package lab

import (
	"fmt"
	"os"

	"rolekey/internal/testing/checkout"
)

// Helper is a function of the calling program that runs in its own process inside a
// cluster. It returns the exit code.
type Helper func(args []string) int

// mainCalled prevents that a program without a call of Main starts itself endlessly.
var mainCalled bool

// Main must be the first call in main or TestMain of every program that uses Up. In the
// processes that this package starts, it does their work and exits. In all others it
// returns at once. helpers may be nil.
func Main(helpers map[string]Helper) {
	mainCalled = true
	checkout.DisableTestCache()
	if os.Getenv(holderEnv) != "" {
		os.Unsetenv(holderEnv)
		os.Exit(holderMain())
	}
	if os.Getenv(initEnv) != "" {
		os.Unsetenv(initEnv)
		os.Exit(initMain())
	}
	name := os.Getenv(helperEnv)
	if name == "" {
		return
	}
	os.Unsetenv(helperEnv)
	f := helpers[name]
	if f == nil {
		fmt.Fprintf(os.Stderr, "lab.Main has no helper %q\n", name)
		os.Exit(125)
	}
	os.Exit(f(os.Args[1:]))
}

// HelperCmd returns the command that runs a Helper of this program on a node, for Run and
// Spawn. Without a node it runs only in the namespaces of the cluster.
func HelperCmd(node, name string, args ...string) (Cmd, error) {
	exe, err := os.Executable()
	if err != nil {
		return Cmd{}, fmt.Errorf("find own program: %w", err)
	}
	return Cmd{Node: node, Args: append([]string{exe}, args...), Env: []string{helperEnv + "=" + name}}, nil
}
