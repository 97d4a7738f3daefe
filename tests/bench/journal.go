package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/waittest"
)

const (
	failedLogins = 300_000

	// lowerShare is the target of a figure that must be lower than that of the last release.
	lowerShare = 1

	// noded is at rest if its unit uses less than restingTime within one busyRest.
	restingTime = 30 // milliseconds
)

// floodScript writes $ARGV[0] lines to the journal, as sshd does for failed logins. noded accepts only lines of
// a program that is named sshd. journald looks that name up, so the script waits until its lines are stored.
const floodScript = `use IO::Socket::UNIX;
my $log = IO::Socket::UNIX->new(Peer => "/dev/log", Type => SOCK_DGRAM) or die "/dev/log: $!";
for my $n (1 .. $ARGV[0]) {
	my $line = sprintf "Failed password for root from 198.51.100.%d port %d ssh2", $n % 250 + 1, 1024 + $n % 60000;
	$log->send("<38>sshd[$$]: $line") or die "send: $!";
}
exit system("journalctl --sync") >> 8;`

// The steps of the parts journal and logins.
const (
	following    = "following 300,000 failed logins"
	starting     = "a start after 300,000 failed logins"
	rapidLogins  = "300 logins in a row"
	spacedLogins = "a login every 2 s"
)

// journalNode is a cluster of one machine, whose journal and logins are measured.
type journalNode struct {
	*machines.Machine
	name    string
	figures map[string][]float64 // by step
}

// compareFailedLogins compares noded's processor time for failed logins with that of the last release.
func compareFailedLogins(ctx context.Context, rounds int) error {
	return measureInTurns(ctx, rounds, (*journalNode).measureFlood, func(old, present *journalNode) {
		for _, step := range []string{following, starting} {
			showLowered(step+", noded's time", "ms", step, old, present)
		}
	})
}

// compareLoginWrites compares the bytes that noded writes for a login with those of the last release.
func compareLoginWrites(ctx context.Context, rounds int) error {
	return measureInTurns(ctx, rounds, (*journalNode).measureLogins, func(old, present *journalNode) {
		for _, step := range []string{rapidLogins, spacedLogins} {
			showLowered(step+", bytes written for each", "B", step, old, present)
		}
	})
}

// measureInTurns runs measure in each round on a node of the last release and on one of this code, and then
// passes both nodes to report.
func measureInTurns(ctx context.Context, rounds int, measure func(*journalNode, testing.TB), report func(old, present *journalNode)) error {
	last, bin, err := buildLastRelease(ctx)
	if err != nil {
		return err
	}

	return machines.RunProgram(ctx, os.Stderr, func(t testing.TB) {
		deb, set := machines.Deb(t), machines.Start(t, "old", "new")
		old, present := foundJournalNode(t, set.Machines[0], last, deb, bin), foundJournalNode(t, set.Machines[1], "this code", deb, "")

		order := []*journalNode{old, present}
		for range rounds {
			for _, n := range order {
				measure(n, t)
			}
			slices.Reverse(order)
		}
		report(old, present)
	})
}

func showLowered(figure, unit, step string, old, present *journalNode) {
	ratios := slices.Clone(present.figures[step])
	for i, by := range old.figures[step] {
		ratios[i] /= by
	}

	for _, n := range []*journalNode{old, present} {
		show(figure+": "+n.name, unit, n.figures[step])
	}
	showWithTarget(figure+" / that of "+old.name, "times", ratios, lowerShare)
}

// foundJournalNode installs the package, with the program in bin unless that is empty, and creates the cluster.
func foundJournalNode(t testing.TB, m *machines.Machine, name, deb, bin string) *journalNode {
	m.Write(t, "/etc/systemd/journald.conf.d/flood.conf", "[Journal]\nRateLimitBurst=0\n", 0o644)
	m.Must(t, "systemctl restart systemd-journald && install -D /usr/bin/perl flood/sshd")

	m.Install(t, deb)
	if bin != "" {
		m.ReplaceProgram(t, bin)
	}

	m.Must(t, "gnt-cluster init cluster.example.com --no-recovery-key")
	m.Must(t, "ssh-keygen -q -N '' -f /root/ann && gnt-cluster admin add ann --ssh-key /root/ann.pub")

	n := &journalNode{Machine: m, name: name, figures: map[string][]float64{}}
	n.awaitRest(t)
	return n
}

// measureLogins measures the bytes that noded writes for logins from many addresses.
func (n *journalNode) measureLogins(t testing.TB) {
	const logIn = sshToBusy + "-o KexAlgorithms=ecdh-sha2-nistp256 -b 127.0.$((1 + i / 250)).$((1 + i % 250)) 127.0.0.1 true"
	measure := func(step string, count int, interval string) {
		before := n.readWritten(t)
		for first := 0; first < count; first += 10 { // each command has a time limit
			n.Must(t, fmt.Sprintf("for i in $(seq %d %d); do sleep %s & %s || exit; wait; done", first, first+9, interval, logIn))
		}

		pause(t, busyRest)
		n.figures[step] = append(n.figures[step], (n.readWritten(t)-before)/float64(count))
	}

	measure(rapidLogins, 300, "0")
	measure(spacedLogins, 10, "2")
}

// readWritten returns the number of bytes that noded has passed to write(2) and similar calls.
func (n *journalNode) readWritten(t testing.TB) float64 {
	return n.readFigure(t, "awk '/^wchar/ {print $2}' "+nodedFolder+"/io")
}

// measureFlood measures noded's processor time for failed logins, first while it runs, and then for as many
// again that arrive while it is stopped.
func (n *journalNode) measureFlood(t testing.TB) {
	flood := fmt.Sprint("flood/sshd - ", failedLogins)

	before := n.readTime(t)
	n.Must(t, flood, floodScript)
	n.figures[following] = append(n.figures[following], n.catchUp(t)-before)

	// systemd makes a new control group for each start, whose time begins at zero.
	n.Must(t, "systemctl stop rolekey-noded")
	n.Must(t, flood, floodScript)
	n.Must(t, "systemctl start rolekey-noded")
	n.figures[starting] = append(n.figures[starting], n.catchUp(t))

	n.Must(t, "journalctl -q --rotate --vacuum-size=1") // so that each round has a journal of the same size
}

// catchUp logs in once, and waits until a search shows that login and noded is at rest. So noded has read all
// earlier lines, and has made any comparison with the journal. catchUp returns the result of readTime.
func (n *journalNode) catchUp(t testing.TB) (millis float64) {
	since := time.Now().UTC().Format(time.RFC3339Nano)
	n.Must(t, "ssh-keygen -q -N '' -f marker <<<y >/dev/null; cat marker.pub >>.ssh/authorized_keys")
	n.Must(t, "ssh -n -F /dev/null -i marker -o BatchMode=yes -o StrictHostKeyChecking=no 127.0.0.1 true")

	n.awaitRest(t)
	n.Await(t, "gnt-cluster audit --json --event ssh_login --since "+since+" | grep -F $(ssh-keygen -lf marker.pub | cut -d' ' -f2)")
	return n.awaitRest(t)
}

// awaitRest waits until noded is at rest, and returns the result of readTime.
func (n *journalNode) awaitRest(t testing.TB) (millis float64) {
	waittest.Wait{Limit: 10 * time.Minute}.UntilTrue(t, "noded at rest", func() bool {
		before := n.readTime(t)
		pause(t, busyRest)
		millis = n.readTime(t)
		return millis-before < restingTime
	})
	return millis
}

// readTime returns the processor time of noded's unit in milliseconds, with the programs that it runs.
func (n *journalNode) readTime(t testing.TB) float64 {
	return n.readFigure(t, "awk '/^usage_usec/ {print $2}' /sys/fs/cgroup/system.slice/rolekey-noded.service/cpu.stat") / 1000
}

func (n *journalNode) readFigure(t testing.TB, command string) (figure float64) {
	if _, err := fmt.Sscan(n.Must(t, command), &figure); err != nil {
		t.Fatal(err)
	}
	return figure
}
