// Command soak changes a role once a second in a cluster of real daemons, and watches what
// these need. It prints a line a minute. The exit status is 1 if something still grew in the
// last half of the time.
//
//	soak [-seconds N] [-nodes N]
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// pool is the number of candidates. One more than that comes and goes. It gets no vote, so
// the authority stays the same.
const pool = 3

func main() {
	lab.Main(map[string]lab.Helper{"soak": inside})
	seconds := flag.Int("seconds", 3600, "how long it runs")
	nodes := flag.Int("nodes", 8, "size of the cluster")
	flag.Parse()
	if *seconds < 1 {
		fmt.Fprintf(os.Stderr, "soak: %d seconds: want a whole number above 0\n", *seconds)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	code, err := kit.WithCluster(ctx, lab.Config{Nodes: *nodes, CandidatePoolSize: pool}, "soak", strconv.Itoa(*seconds))
	if err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
		code = 1
	}
	if code != 0 {
		stop()
		os.Exit(code)
	}
}

// inside is the helper that runs inside the cluster. Its arguments are the cluster's folder and
// the number of seconds.
func inside(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	seconds, err := strconv.Atoi(args[1])
	if err == nil {
		err = soak(ctx, args[0], time.Duration(seconds)*time.Second)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
		return 1
	}
	return 0
}

// soak changes roles for a while, and returns what grew.
func soak(ctx context.Context, dir string, long time.Duration) error {
	c, err := kit.Open(ctx, dir)
	if err != nil {
		return err
	}
	ch, err := newChanger(ctx, c)
	if err != nil {
		return err
	}
	defer ch.rapi.Close()
	fmt.Printf("Filling the history with %d role changes first. That takes ten minutes or more.\n", warmUpChanges)
	if err := ch.fillHistory(ctx); err != nil {
		return err
	}
	every := min(10*time.Second, long/20)
	var all []sample
	fmt.Println(header())
	began := time.Now()
	for told := time.Duration(0); time.Since(began) < long; {
		next := time.Now().Add(every)
		for time.Now().Before(next) {
			if err := ch.changeAtPace(ctx); err != nil {
				return err
			}
		}
		s, err := take(ctx, c, ch.made)
		if err != nil {
			return err
		}
		all = append(all, s)
		if now := time.Since(began); now-told >= min(time.Minute, long/6) {
			told = now
			fmt.Println(s.line(now))
		}
	}
	return judge(all)
}
