package chaos

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/tests/chaos/judge"
	debian "rolekey/tests/harness/machines"
)

const (
	auditNodes = 4
	logFolder  = "/var/log/rolekey"

	// teamSize is the number of people in a grant. Their names need more than 256 bytes.
	teamSize = 14

	// These are files of keys on the desk. A person's file has the person's name.
	unmanagedKey = "vendor"
	lastOfTeam   = "zoe.zimmer"
)

// auditSite is three candidates and a regular node under systemd, with the ledger of what was done to them.
type auditSite struct {
	t    *testing.T // of the present script
	dice *rand.Rand
	bin  string // the programs of a release; empty for the present code

	nodes []*debian.Machine
	desk  *debian.Machine // it is in no cluster, and has the people's keys

	master, regular int
	stopped         map[string]int // for each stopped unit, its node
	isFailing       bool           // true while a fault may make a change fail

	names   int    // the number of unique names that were made
	guest   string // the person who was added for a short time; empty if there is none
	hasTeam bool   // true if the team has a grant

	ledger judge.Ledger
	since  time.Time // the start of the searches; zero for their default

	episodeStart time.Time
	faults       []judge.Fault // the rules that the present script has broken
}

func startAuditSite(t *testing.T, bin string) *auditSite {
	debian.Deb(t) // the machines need not wait for the build
	all := debian.Debian13.WithVolume(logFolder).Start(t, "node1", "node2", "node3", "node4", "desk").Machines
	s := &auditSite{t: t, bin: bin, nodes: all[:auditNodes], desk: all[auditNodes], regular: auditNodes - 1, stopped: map[string]int{}}

	s.makeKey(unmanagedKey)
	for node := range s.nodes {
		s.installPackage(node)
	}

	first := s.nodes[0]
	first.Must(t, "gnt-cluster init cluster.example.com --candidate-pool-size 1 --recovery-recipient -", s.makeKey(ownerName))
	s.desk.Must(t, "cat >recovery.age", first.Must(t, "cat /var/lib/rolekey/recovery-*.age"))
	for node := 1; node < auditNodes; node++ {
		s.joinNode(node, "")
	}

	var team strings.Builder
	for _, name := range listTeam() {
		fmt.Fprintf(&team, "[admin.%q]\nssh_keys = [%q]\n", name, strings.TrimSpace(s.makeKey(name)))
	}
	first.Must(t, "gnt-cluster admin apply -", team.String())
	s.awaitIdle()
	return s
}

// listTeam returns the people who stay in the cluster. lastOfTeam is also the last in alphabetical order.
func listTeam() (names []string) {
	for i := range teamSize - 1 {
		names = append(names, fmt.Sprint("team.member", i))
	}
	return append(names, lastOfTeam)
}

// makeKey makes a key on the desk, and returns its public half.
func (s *auditSite) makeKey(file string) string {
	out := s.desk.Must(s.t, "p="+file+"; ssh-keygen -q -t ed25519 -N '' -C $p -f $p && ssh-keygen -lf $p.pub | cut -d' ' -f2 && cat $p.pub")
	fingerprint, public, _ := strings.Cut(out, "\n")
	s.ledger.OwnKeys = append(s.ledger.OwnKeys, fingerprint)
	return public
}

func (s *auditSite) makeName(prefix string) string {
	s.names++
	return fmt.Sprintf("%s%04d", prefix, s.names)
}

// installPackage prepares a clean machine, and gives root the unmanaged key.
func (s *auditSite) installPackage(node int) {
	m := s.nodes[node]
	m.Must(s.t, "mkdir -p .ssh && cat >>.ssh/authorized_keys", s.desk.Must(s.t, "cat "+unmanagedKey+".pub"))
	m.Install(s.t, debian.Deb(s.t))
	if s.bin != "" {
		m.ReplaceProgram(s.t, s.bin)
	}
}

// joinNode adds a machine with the given options of "gnt-node add", and gives it its role.
func (s *auditSite) joinNode(node int, options string) {
	s.nodes[node].Must(s.t, "noded join -", s.mustOnMaster("gnt-node add "+options+" "+formatNode(node)))
	if node != s.regular {
		s.mustOnMaster("gnt-node modify -C yes " + formatNode(node))
	}
}

// mustOnMaster runs a command that must take effect, but may leave something open. It returns the standard output.
func (s *auditSite) mustOnMaster(command string, input ...string) string {
	s.t.Helper()
	return s.nodes[s.master].Must(s.t, command+" || [ $? = 3 ]", input...)
}

func (s *auditSite) listCandidates() (nodes []int) {
	for node := range s.nodes {
		if node != s.regular {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// pickFollower returns a candidate that is not the master.
func (s *auditSite) pickFollower() int {
	return pick(s.dice, slices.DeleteFunc(s.listCandidates(), func(node int) bool { return node == s.master }))
}

// isStopped reports whether one of the node's daemons is stopped.
func (s *auditSite) isStopped(node int) bool {
	for _, at := range s.stopped {
		if at == node {
			return true
		}
	}
	return false
}

// awaitMaster waits until a candidate answers as the master.
func (s *auditSite) awaitMaster() {
	siteWait.Until(s.t, "a master", func() error {
		r := siteRunner.RunCommand(s.t, s.nodes[s.master], "gnt-cluster status --json")
		var status struct{ Master string }
		if json.Unmarshal([]byte(r.Stdout), &status) == nil && status.Master == formatNode(s.master) {
			return nil
		}

		s.master = (s.master + 1) % auditNodes
		return errors.New(r.Stdout + r.Stderr)
	})
}

func (s *auditSite) awaitIdle() {
	s.desk.AwaitIdle(s.t)
	s.awaitMaster()
}

// search runs "gnt-cluster audit" once, for all people if person is empty, and returns the broken rules.
func (s *auditSite) search(person string) []judge.Fault {
	command := "gnt-cluster audit --json --limit 10000"
	if person != "" {
		command += " --person " + person
	}
	if !s.since.IsZero() {
		command += " --since " + s.since.UTC().Format(time.RFC3339Nano)
	}
	if len(s.ledger.Disturbances) > 0 { // with all events, a long history would exceed the limit of an answer
		command += " --event ssh_login,change_committed,admission_created,job_submitted,job_ended"
	}

	r := siteRunner.RunCommand(s.t, s.nodes[s.master], command)
	answer := judge.Search{Person: person, IsAmidFault: s.isFailing, HasNoPeriods: s.bin != ""}
	if err := json.Unmarshal([]byte(r.Stdout), &answer); err != nil {
		s.t.Fatalf("%s: exit code %d: %v\n%s", command, r.Code, err, r.Stderr)
	}

	want := 0
	if slices.ContainsFunc(answer.Findings, func(f judge.AuditFinding) bool { return !f.Advisory }) {
		want = exitPending
	}
	if r.Code != want {
		s.t.Errorf("%s: exit code %d, want %d for the findings %v", command, r.Code, want, answer.Findings)
	}

	faults := judge.CheckSearch(&s.ledger, &answer)
	s.logf("search on %s: %d logins and %d changes listed, %d events and %d findings shown",
		formatNode(s.master), len(s.ledger.Logins), len(s.ledger.Changes), len(answer.Events), len(answer.Findings))
	if len(faults) > 0 {
		for _, f := range answer.Findings {
			s.t.Log("finding:", f)
		}
	}
	return faults
}

// logf logs a step with the time, in the form that the judge and the audit logs have.
func (s *auditSite) logf(format string, args ...any) {
	s.t.Helper()
	s.t.Logf("%s %s", time.Now().UTC().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// showRecords logs each node's audit lines that say when the record began, ended or was interrupted.
func (s *auditSite) showRecords() {
	const acts = "daemon_started|daemon_stopped|log_continued|lines_lost|logins_unseen|changes_skipped|cluster_[a-z]*|restore"
	for _, m := range s.nodes {
		r := siteRunner.RunCommand(s.t, m, "cd "+logFolder+` && ls -l && zgrep -E '"act":"(`+acts+`)"' *-audit.log* | cut -c -400`)
		s.t.Logf("audit logs of %s:\n%s", m.Name, r.Stdout)
	}
}
