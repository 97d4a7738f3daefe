package chaos

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/tests/chaos/judge"
	debian "rolekey/tests/harness/machines"
	"rolekey/tests/upgrade"
)

// sideEntry is a way to root that needs a whole Debian 13, and that the person's line in Rolekey's
// block does not control. Its scripts run on a node, with the person's key in the file $p.
type sideEntry struct {
	name, way    string
	open, ready  string // ready is repeated until it succeeds
	works, close string
}

const (
	sideShell = `ssh="ssh -oBatchMode=yes -oIdentitiesOnly=yes -oStrictHostKeyChecking=no -oLogLevel=ERROR -i $p"
job='nohup sleep 7100 >/dev/null 2>&1 &' site=/etc/ssh/sshd_config.d/10-site.conf
configure() { printf '%s\n' "$@" >$site && systemctl reset-failed ssh && systemctl restart ssh; }
`
	jobRuns = "pgrep -fx 'sleep 7100'"
	endJob  = "pkill -KILL -fx 'sleep 7100'; "
)

var sideEntries = []sideEntry{
	{
		name: "unix socket", way: judge.Shared, open: "$ssh -M -S $p.sock -N -f root@.host >/dev/null 2>&1",
		works: "ssh -S $p.sock -oProxyCommand=false x true", close: "ssh -S $p.sock -O exit x",
	},
	{
		name: "second sshd", way: judge.SSH,
		open: `cp $p.pub /etc/ssh/rescue_keys && printf 'Port 2222\nUsePAM yes\nPidFile none\nAuthorizedKeysFile /etc/ssh/rescue_keys\n' >/etc/ssh/rescue &&
systemd-run -qGu second -p Type=notify /usr/sbin/sshd -D -f /etc/ssh/rescue`,
		works: "$ssh -p 2222 127.0.0.1 true", close: "systemctl stop second",
	},
	{
		name: "configuration not reloaded", way: judge.SSH,
		open:  "cp $p.pub /etc/ssh/old_keys && configure 'AuthorizedKeysFile .ssh/authorized_keys /etc/ssh/old_keys' && rm $site",
		works: "$ssh 127.0.0.1 true", close: "configure",
	},
	{
		name: "lost journal", way: judge.Process, open: `$ssh 127.0.0.1 "$job" && journalctl --sync && journalctl -q --rotate --vacuum-size=1`,
		ready: jobRuns, works: jobRuns, close: endJob,
	},
	{
		name: "second factor", way: judge.Process,
		open: `configure 'AuthenticationMethods publickey,password' 'PermitRootLogin yes' &&
SSH_ASKPASS=/root/askpass SSH_ASKPASS_REQUIRE=force ssh -oStrictHostKeyChecking=no -i $p 127.0.0.1 "$job"`,
		ready: jobRuns, works: jobRuns, close: endJob + "configure",
	},
	{
		name: "tmux", way: judge.Process, open: `$ssh 127.0.0.1 "tmux new -d && tmux send-keys '$job' Enter"`,
		ready: jobRuns, works: jobRuns, close: endJob + "tmux kill-server",
	},
	{
		name: "another account", way: judge.SSH, open: "install -D -m 644 $p.pub /home/own/.ssh/authorized_keys",
		works: "$ssh own@127.0.0.1 sudo true", close: "rm /home/own/.ssh/authorized_keys",
	},
}

// debianSite is a master and a regular node under systemd, on both of which a colleague is logged in.
type debianSite struct {
	nodes   []*debian.Machine
	removed int // people
}

// startDebianMachines installs the package, and replaces its program by the one in bin unless that is
// empty. Each machine has the account "own", with sudo.
func startDebianMachines(t *testing.T, bin string, names ...string) []*debian.Machine {
	deb := debian.Deb(t)
	nodes := debian.Debian13.With("cron", "dbus-user-session", "sudo", "tmux").Start(t, names...).Machines
	for _, m := range nodes {
		m.Install(t, deb)
		m.Must(t, "useradd -m own && echo 'own ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/own")
		if bin != "" {
			m.ReplaceProgram(t, bin)
		}
	}
	return nodes
}

func startDebianSite(t *testing.T, bin string) *debianSite {
	s := &debianSite{nodes: startDebianMachines(t, bin, "node1", "node2")}
	for _, m := range s.nodes {
		m.Write(t, "askpass", "#!/bin/sh\necho second\n", 0o700)
		m.Must(t, "echo root:second | chpasswd")
	}
	s.nodes[0].Must(t, "gnt-cluster init cluster.example.com --no-recovery-key --candidate-pool-size 1")
	s.nodes[1].Must(t, "noded join -", s.nodes[0].Must(t, "gnt-node add node2.example.com"))
	s.addPerson(t, ownerName)
	for _, m := range s.nodes {
		m.Must(t, "p="+ownerName+"\n"+sideShell+"$ssh -f 127.0.0.1 sleep infinity >/dev/null 2>&1")
	}
	return s
}

// addPerson puts a new key on all nodes, and returns its fingerprint.
func (s *debianSite) addPerson(t *testing.T, name string) string {
	files := s.nodes[0].Must(t, "p="+name+"; ssh-keygen -q -t ed25519 -N '' -f $p && gnt-cluster admin add $p --ssh-key $p.pub >&2 && tar -c $p $p.pub")
	return strings.Fields(s.nodes[1].Must(t, "tar -x && ssh-keygen -l -f "+name+".pub", files))[1]
}

// readEntries runs a command that prints a list of remaining access.
func (s *debianSite) readEntries(t *testing.T, command string) *judge.Output {
	r, err := s.nodes[0].Run(t.Context(), command+" --json")
	var list struct{ Remaining []entryJSON }
	if err != nil || r.Code != 0 && r.Code != exitPending || json.Unmarshal([]byte(r.Stdout), &list) != nil {
		t.Fatalf("%s: %+v, %v", command, r, err)
	}
	return &judge.Output{Entries: (&Run{start: time.Now()}).convertEntries(list.Remaining), Complete: r.Code == 0}
}

// playRemoval lets a new person open a side entry on a node, removes the person with some options, and
// returns the broken rules about remaining access. At the end the entry is closed, and the list must empty.
func (s *debianSite) playRemoval(t *testing.T, e sideEntry, node int, restart bool, options string) []judge.Fault {
	s.removed++
	name, m := fmt.Sprint("leaver", s.removed), s.nodes[node]
	key, shell := judge.Credential{ID: name, Key: "person/" + name, Value: name, Fingerprint: s.addPerson(t, name)}, "p="+name+"\n"+sideShell
	m.Must(t, shell+e.open)
	m.Await(t, shell+e.ready)
	m.Must(t, shell+e.works)
	if restart {
		m.Must(t, "systemctl restart rolekey-noded")
		m.AwaitIdle(t)
	}
	// The steps follow each other, so their numbers serve as times.
	h := &judge.History{Credentials: []judge.Credential{key}}
	h.Ops = []judge.Op{{Key: key.Key, Begin: 1, End: 2, Answer: judge.Done, Output: s.readEntries(t, "gnt-cluster admin remove "+name+" "+options)}}
	h.Listings = []judge.Listing{{Begin: 3, End: 4, Entries: s.readEntries(t, "gnt-cluster remaining").Entries}}
	r, err := m.Run(t.Context(), shell+e.works)
	if err != nil {
		t.Fatal(err)
	}
	h.Calls = []judge.Call{{Credential: name, Way: e.way, Node: m.Name, Begin: 5, End: 6, Accepted: r.Code == 0}}
	t.Logf("%s on %s, restart %t, options %q: works %t, listed %v", e.name, m.Name, restart, options, r.Code == 0, h.Listings[0].Entries)
	m.Must(t, shell+e.close+"\npgrep -fx 'sleep infinity'")
	siteWait.UntilTrue(t, "an empty list of remaining access", func() bool { return s.dismissUses(t) })
	return slices.DeleteFunc(judge.Check(h), func(f judge.Fault) bool { return f.Rule != judge.RuleListed && f.Rule != judge.RuleComplete })
}

// dismissUses dismisses the entries for the runner's own logins with revoked keys, which nothing else
// ends. It reports whether "gnt-cluster remaining" had exited with 0.
func (s *debianSite) dismissUses(t *testing.T) bool {
	r, err := s.nodes[0].Run(t.Context(), "gnt-cluster remaining --json")
	var list struct{ Remaining []entryJSON }
	if err != nil || json.Unmarshal([]byte(r.Stdout), &list) != nil {
		t.Fatalf("gnt-cluster remaining: %+v, %v", r, err)
	}

	for _, e := range list.Remaining {
		if e.Reason == "used-after-revocation" {
			s.nodes[0].Must(t, "gnt-cluster remaining dismiss "+e.ID)
		}
	}

	return r.Code == 0
}

// TestRemovalsSystemd plays random removals with side entries. A seed alone plays twenty.
func TestRemovalsSystemd(t *testing.T) {
	seconds, requested := number(t, "ROLEKEY_CHAOS_SECONDS")
	if !requested {
		t.Skip("make chaos runs it")
	}
	seed, repeats := number(t, "ROLEKEY_CHAOS_SEED")
	if !repeats {
		seed = uint64(time.Now().UnixMilli()) % 1e9
	}
	s, end := startDebianSite(t, ""), time.Now().Add(time.Duration(seconds)*time.Second)
	for more := true; more && !t.Failed(); seed, more = seed+1, !repeats && time.Now().Before(end) {
		t.Logf("to repeat the following: make chaos SEED=%d ONLY=%s", seed, t.Name())
		dice := rand.New(rand.NewPCG(seed, 0))
		for range 20 {
			options := pick(dice, []string{"", "--kill-processes", "--unmanaged-too --kill-processes"})
			for _, f := range s.playRemoval(t, pick(dice, sideEntries), dice.IntN(len(s.nodes)), dice.IntN(3) == 0, options) {
				t.Error(f)
			}
		}
	}
}

// TestReleaseIsCaughtUnderSystemd: with release 0.3.0, each side entry breaks a rule.
func TestReleaseIsCaughtUnderSystemd(t *testing.T) {
	if os.Getenv("ROLEKEY_CHAOS_RELEASE") == "" {
		t.Skip("make chaos-release runs it")
	}
	top, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	s := startDebianSite(t, upgrade.Programs(t, top, "0.3.0"))
	for _, e := range sideEntries {
		if len(s.playRemoval(t, e, 1, false, "--unmanaged-too --kill-processes")) == 0 {
			t.Errorf("%s: the judge finds no broken rule", e.name)
		}
	}
}
