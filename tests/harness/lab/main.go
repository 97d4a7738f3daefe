package lab

import (
	"fmt"
	"os"

	"rolekey/tests/harness/checkout"
)

// Helper is a function of the calling program that runs in its own process inside a
// cluster. It returns the exit code.
type Helper func(args []string) int

// mainCalled records that Main has run. Up requires this, because a program that does not call Main
// would re-execute itself endlessly.
var mainCalled bool

// Main must be the first call in main or TestMain of every program that uses Up. This package
// re-executes the program to run the cluster's supervisor, a node's init process, or one of the given
// Helper functions. In such a process, Main does that work and exits. Otherwise it returns immediately.
// The map of helpers may be nil.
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

// HelperCmd returns a Cmd, for Run or Spawn, that runs the Helper called name on a node. If node is
// empty, the Helper runs in the cluster's namespaces, but not on any node.
func HelperCmd(node, name string, args ...string) (Cmd, error) {
	exe, err := os.Executable()
	if err != nil {
		return Cmd{}, fmt.Errorf("find own program: %w", err)
	}
	return Cmd{Node: node, Args: append([]string{exe}, args...), Env: []string{helperEnv + "=" + name}}, nil
}
