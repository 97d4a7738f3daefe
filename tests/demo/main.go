// Command demo starts a cluster of five nodes on this machine and tests what Rolekey
// promises, with real daemons, a real sshd on every node, real partitions, and attacks
// with stolen keys. Each line of its output is one claim with the observation and the
// result: PASS, FAIL or SKIP. The last line counts the results. The exit status is 1 if
// any claim failed.
//
//	demo [-dir DIR] [-no-namespaces] [-v]
//
// The demo runs in a process inside the cluster's namespaces, because the nodes'
// addresses exist only there. Where the kernel allows no namespaces, or with
// -no-namespaces, the cluster uses the host's loopback, and claims that need partitions
// are skipped. Without an sshd, so are those about SSH. With -dir
// the files of a failed cluster are kept.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// Parameters of the demo's cluster.
const (
	nodes = 5
	pool  = 3
	lease = 3 * time.Second
)

func main() {
	lab.Main(map[string]lab.Helper{"story": story})
	dir := flag.String("dir", "", "directory of the cluster; default: a temporary one")
	host := flag.Bool("no-namespaces", false, "use the host's loopback even where namespaces work")
	verbose := flag.Bool("v", false, "tell how the cluster is brought up")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	code := run(ctx, lab.Config{Dir: *dir, NoNamespaces: *host}, *verbose)
	stop()
	os.Exit(code)
}

func run(ctx context.Context, cfg lab.Config, verbose bool) int {
	cfg.Nodes, cfg.CandidatePoolSize, cfg.MapLease, cfg.Progress = nodes, pool, lease, io.Discard
	if verbose {
		cfg.Progress = os.Stderr
	}
	notice := ""
	if _, err := checkout.FindSSHD(); err != nil {
		cfg.NoSSH, notice = true, checkout.FormatSSHNotice(err)
		fmt.Println(notice)
	}
	start := time.Now()
	fmt.Printf("Bringing up %d nodes on this machine: candidate pool %d, map lease %v.\n\n", nodes, pool, lease)
	code, err := kit.WithCluster(ctx, cfg, "story", start.Format(time.RFC3339Nano), notice)
	if err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		if code < 0 { // the demo did not reach its end
			fmt.Println("0 passed, 1 failed")
		}
		return 1
	}
	return code
}

// story runs the whole demo. It runs inside the cluster.
func story(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	t, err := newTeller(ctx, args[0], os.Stdout)
	if err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		return 1
	}
	defer os.RemoveAll(t.work)
	t.sshNotice = args[2]
	if start, err := time.Parse(time.RFC3339Nano, args[1]); err == nil {
		t.up = time.Since(start)
	}
	for _, chapter := range chapters {
		if ctx.Err() != nil {
			break
		}
		fmt.Fprintf(t.out, "%s\n", chapter.title)
		_ = t.settle(ctx) // if this fails, the claims fail, too
		chapter.tell(t, ctx)
		fmt.Fprintln(t.out)
	}
	return t.end()
}

// chapters run in this order. Each one starts with the cluster as the previous one left it.
var chapters = []struct {
	title string
	tell  func(*teller, context.Context)
}{
	{"Five machines, one map", (*teller).admission},
	{"A promoted node may act at once", (*teller).promotion},
	{"Everybody else may not", (*teller).outsiders},
	{"A demoted node may not any more, at once", (*teller).demotion},
	{"The master dies", (*teller).failover},
	{"Forged and replayed maps", (*teller).forgery},
	{"A node that hears nothing stops trusting", (*teller).silence},
	{"A node that slept through a demotion", (*teller).sleeper},
	{"Services get certificates, and lose them", (*teller).services},
	{"And in the end", (*teller).inspection},
}
