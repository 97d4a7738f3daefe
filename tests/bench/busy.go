package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/tests/harness/machines"
)

const (
	shortLogins   = "10 short logins"
	longLogins    = "10 logins of 1 s"
	busyRest      = 2500 * time.Millisecond // noded's last cleanup pass follows a revocation by a second
	processAgeing = 12 * time.Second        // noded reads younger processes each time
	peakDemotions = 3                       // for each sample of noded's peak memory
	sshToBusy     = "ssh -n -F /dev/null -i /root/ann -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=error "
)

// busyCluster has a master, a node that gains and loses the role, and the busy node.
type busyCluster struct {
	name                  string
	master, changed, busy *machines.Machine
	cpu, reads            map[string][]float64 // of the busy node's noded, by step
}

// measureBusy compares this code with the last release on a node with much to do. Both run under the
// package's units on Debian 13.
func measureBusy(ctx context.Context, rounds int) error {
	last, bin, err := buildLastRelease(ctx)
	if err != nil {
		return err
	}
	return machines.RunProgram(ctx, os.Stderr, func(t testing.TB) {
		deb, set := machines.Deb(t), machines.Start(t, "old1", "old2", "old3", "new1", "new2", "new3")
		for i, m := range set.Machines {
			if m.Install(t, deb); i < 3 {
				m.ReplaceProgram(t, bin)
			}
		}
		pair := []*busyCluster{foundBusyCluster(t, last, set.Machines[:3]), foundBusyCluster(t, "this code", set.Machines[3:])}
		compareManyKeys(t, pair, rounds)
		compareUnderLoad(t, pair, "usual", 1, 1, rounds)
		compareUnderLoad(t, pair, "large", 2, 10, rounds)
	})
}

func foundBusyCluster(t testing.TB, name string, list []*machines.Machine) *busyCluster {
	c := &busyCluster{name: name, master: list[0], changed: list[1], busy: list[2]}
	c.master.Must(t, "gnt-cluster init cluster.example.com --no-recovery-key --candidate-pool-size 1")
	for _, m := range list[1:] {
		m.Must(t, "noded join -", c.master.Must(t, "gnt-node add "+m.Name+".example.com"))
	}
	c.master.Must(t, "ssh-keygen -q -N '' -f /root/ann && gnt-cluster admin add ann --ssh-key /root/ann.pub")
	return c
}

// addLoad adds the nth tenth of a large node's load: 300 processes, 1,000 sockets, 50 accounts and 10 sessions.
func (c *busyCluster) addLoad(t testing.TB, n int) {
	c.busy.Must(t, fmt.Sprintf(`set -e; key=$(cat)
for id in $(seq %d %d); do
	echo "u$id:x:$id:100::/home/u$id:/bin/sh" >>/etc/passwd
	mkdir -p /home/u$id/.ssh; echo "$key" >/home/u$id/.ssh/authorized_keys
done
run="systemd-run --quiet -p Type=notify -p NotifyAccess=all -p TasksMax=infinity -p LimitNOFILE=2000"
$run sh -c 'for i in $(seq 300); do sleep infinity & done; systemd-notify --ready; wait'
cat >/root/sockets <<'END'
use IO::Socket::INET;
$l = IO::Socket::INET->new(Listen => 5, LocalAddr => "127.0.0.1") or die;
push @all, IO::Socket::INET->new("127.0.0.1:" . $l->sockport) || die, scalar $l->accept for 1 .. 500;
system "systemd-notify --ready"; sleep;
END
$run perl /root/sockets`, 2000+50*n, 2049+50*n), makeKeyLine(t, 0))
	c.master.Must(t, "for i in $(seq 10); do systemd-run --quiet -p Type=forking "+sshToBusy+"-f "+c.busy.Name+" sleep infinity || exit; done")
}

func makeKeyLine(t testing.TB, n int) string {
	public := make(ed25519.PublicKey, ed25519.PublicKeySize)
	rand.Read(public)
	key, err := ssh.NewPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s user%d@example.com\n", strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key))), n)
}

// compareUnderLoad adds some tenths of the load, and measures each step on both clusters in turns.
func compareUnderLoad(t testing.TB, pair []*busyCluster, size string, from, to, rounds int) {
	for _, c := range pair {
		c.cpu, c.reads = map[string][]float64{}, map[string][]float64{}
		for n := from; n <= to; n++ {
			c.addLoad(t, n)
		}
	}
	pause(t, processAgeing)
	steps, order := []string{demotion, removal, verification, shortLogins, longLogins}, slices.Clone(pair)
	for round := range rounds {
		for _, c := range order {
			c.master.Must(t, "gnt-node modify -C yes "+c.changed.Name+" && cat >bob.pub && gnt-cluster admin add bob --ssh-key bob.pub", makeKeyLine(t, round))
		}
		pause(t, busyRest)
		for _, step := range steps {
			for _, c := range order {
				c.measureStep(t, step)
			}
		}
		slices.Reverse(order)
	}
	for _, step := range steps {
		ratios := slices.Clone(pair[1].cpu[step])
		for i, by := range pair[0].cpu[step] {
			ratios[i] /= by
		}
		for _, c := range pair {
			show(fmt.Sprintf("%s node, %s, noded's time: %s", size, step, c.name), "ms", c.cpu[step])
			show(fmt.Sprintf("%s node, %s, noded's reads: %s", size, step, c.name), "", c.reads[step])
		}
		showWithTarget(fmt.Sprintf("%s node, %s, noded's time / that of %s", size, step, pair[0].name), "times", ratios, releaseShare)
	}
}

func (c *busyCluster) measureStep(t testing.TB, step string) {
	logins := "for i in $(seq 10); do sleep 2 & " + sshToBusy + c.busy.Name + " %s || exit; wait; done"
	cpu, reads := c.readWork(t)
	c.master.Must(t, map[string]string{
		demotion: "gnt-node modify -C no " + c.changed.Name, removal: "gnt-cluster admin remove bob --yes-do-it", verification: "gnt-cluster verify",
		shortLogins: fmt.Sprintf(logins, "true"), longLogins: fmt.Sprintf(logins, "sleep 1"),
	}[step])
	pause(t, busyRest)
	cpuAfter, readsAfter := c.readWork(t)
	c.cpu[step], c.reads[step] = append(c.cpu[step], cpuAfter-cpu), append(c.reads[step], readsAfter-reads)
}

const nodedFolder = "/proc/$(systemctl show -P MainPID rolekey-noded)"

// readWork returns the processor time of noded's unit, with the programs that it runs, and noded's calls of read.
func (c *busyCluster) readWork(t testing.TB) (millis, reads float64) {
	text := c.busy.Must(t, "awk '/^(usage_usec|syscr)/ {print $2}' /sys/fs/cgroup/system.slice/rolekey-noded.service/cpu.stat "+nodedFolder+"/io")
	if _, err := fmt.Sscan(text, &millis, &reads); err != nil {
		t.Fatal(err)
	}
	return millis / 1000, reads
}

// compareManyKeys measures noded's peak memory while root has 10 MB of keys, on both clusters in turns.
// A peak depends on when the garbage collector runs, so each round measures a new process.
func compareManyKeys(t testing.TB, pair []*busyCluster, rounds int) {
	var keys strings.Builder
	for n := 0; keys.Len() < 10e6; n++ {
		keys.WriteString(makeKeyLine(t, n))
	}

	peaks, order := map[*busyCluster][]float64{}, slices.Clone(pair)
	var ratios []float64
	for round := range rounds {
		for _, c := range order {
			peaks[c] = append(peaks[c], c.measurePeakMemory(t, keys.String()))
		}
		ratios = append(ratios, peaks[pair[1]][round]/peaks[pair[0]][round])
		slices.Reverse(order)
	}

	for _, c := range pair {
		show("10 MB of keys, noded's peak memory: "+c.name, "MiB", peaks[c])
	}
	showWithTarget("10 MB of keys, noded's peak memory / that of "+pair[0].name, "times", ratios, releaseShare)
}

// measurePeakMemory restarts the busy node's noded with keys added to root's, and returns its peak
// memory in MiB after some demotions. It removes the keys again.
func (c *busyCluster) measurePeakMemory(t testing.TB, keys string) (peak float64) {
	edit := "systemctl stop rolekey-noded && %s /root/.ssh/authorized_keys && systemctl start rolekey-noded"
	c.busy.Must(t, fmt.Sprintf(edit, "cat >>"), keys)

	for range peakDemotions { // a report that lists only some of the keys gives exit status 3
		c.master.Must(t, "for role in yes no; do gnt-node modify -C $role "+c.changed.Name+" || [ $? = 3 ] || exit; done")
		pause(t, busyRest)
	}
	if _, err := fmt.Sscan(c.busy.Must(t, "awk '/^VmHWM/ {print $2 / 1024}' "+nodedFolder+"/status"), &peak); err != nil {
		t.Fatal(err)
	}

	c.busy.Must(t, fmt.Sprintf(edit, "sed -i '/ user[0-9]*@example.com$/d'"))
	return peak
}
