package upgrade

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli"
)

// codes are the refusals that commands meet.
var codes = []cluster.Code{
	cluster.CodeNoCertificate, cluster.CodeNotInRoster, cluster.CodeNotInMap, cluster.CodeNotMaster, cluster.CodeNotFound, cluster.CodeConflict,
	cluster.CodeAlreadyExists, cluster.CodeHooksFailed, cluster.CodeTooLarge, cluster.CodeBadFormat, cluster.CodeUnsupportedFormat, cluster.CodeInternal,
	cluster.CodeNoMap, cluster.CodeNoQuorum, cluster.CodeQueueDrained, cluster.CodeUnauthorized, cluster.CodeForbidden, cluster.CodeMapStale,
	cluster.CodeLocked,
}

// TestReleasedExitCodes: scripts can distinguish refusals by their exit codes.
func TestReleasedExitCodes(t *testing.T) {
	have := []string{fmt.Sprintf("constants: %v", []int{
		cli.ExitOK, cli.ExitFailed, cli.ExitPending, cli.ExitNoQuorum, cli.ExitNoCluster, cli.ExitNotMaster, cli.ExitNodeSetup, cli.ExitDeclined, cli.ExitUnknownField,
	})}
	for _, code := range codes {
		have = append(have, fmt.Sprintf("%s: %d", code, exitAt(t, code)))
	}
	released(t, "exits", have)
}

// exitAt runs a command whose masterd refuses everything with a code.
func exitAt(t *testing.T, code cluster.Code) int {
	t.Helper()
	root, err := os.MkdirTemp("", "exits-") // short: it holds a socket
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(root)
	sock := paths.Layout{Root: root}.MasterdSock()
	if err := os.MkdirAll(filepath.Dir(sock), 0o755); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("unix", sock)
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusForbidden)
		_ = json.NewEncoder(w).Encode(wire.Error{Code: http.StatusForbidden, Message: "no", Reason: code, Node: "node2.test"})
	})}
	defer s.Close()
	go func() { _ = s.Serve(l) }()
	var out, problems bytes.Buffer
	exit := cli.Run(t.Context(), cli.Node, []string{"--root", root, "list"}, &out, &problems)
	t.Logf("%s: %d: %s", code, exit, problems.String())
	return exit
}
