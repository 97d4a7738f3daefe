package chaos

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/tests/chaos/judge"
	debian "rolekey/tests/harness/machines"
	"rolekey/tests/harness/pendingtest"
	"rolekey/tests/harness/waittest"
)

// plantedSite is three candidates and a regular node under systemd. Trials use it one after another.
type plantedSite struct {
	t      *testing.T // of the present trial
	nodes  []*debian.Machine
	spare  *debian.Machine // it can replace the machine of the regular node
	start  time.Time
	master int
	keys   int // that were made
	absent absence
}

// absence describes the one node that may be out of service, so that the voters keep their majority.
type absence struct {
	node                   int
	down, offline, removed bool
	replaced               bool // the spare machine has the name of the removed one
}

func (a absence) exists() bool           { return a.down || a.offline || a.removed }
func (a absence) includes(node int) bool { return a.exists() && a.node == node }

const pagePassword = "password of the page"

var (
	siteRunner = debian.Runner{Limit: recovery}
	siteWait   = waittest.Wait{Limit: recovery}
)

func formatNode(node int) string { return fmt.Sprintf("node%d.example.com", node+1) }

func startPlantedSite(t *testing.T, bin string) *plantedSite {
	all := startDebianMachines(t, bin, "node1", "node2", "node3", "node4", "spare")
	s := &plantedSite{t: t, nodes: all[:regular+1], spare: all[regular+1], start: time.Now()}
	emergency := s.makeKey("emergency")
	for _, m := range s.nodes {
		m.Must(t, "mkdir -p .ssh; sed s/planted/emergency/ "+emergency+".pub >>.ssh/authorized_keys")
	}

	// sshd counts each offer of a key as a failed login, and would block the node that makes them.
	for _, m := range all {
		m.Must(t, "echo 'PerSourcePenaltyExemptList 192.0.2.0/24' >/etc/ssh/sshd_config.d/05-offers.conf; systemctl restart ssh")
	}

	s.change("gnt-cluster init cluster.example.com --no-recovery-key --candidate-pool-size 1")
	for node := 1; node < len(s.nodes); node++ {
		s.joinNode(node)
		s.restoreRole(node)
	}

	s.addPerson(ownerName)
	s.nodes[0].Write(t, "password", pagePassword, 0o600)
	s.change("gnt-cluster rapi-user add page --permission admin --password-file password")
	s.awaitIdle()
	return s
}

func (s *plantedSite) joinNode(node int) {
	token := s.nodes[s.master].Must(s.t, "gnt-node add "+formatNode(node))
	s.nodes[node].Must(s.t, "noded join -", token)
}

// replaceMachine adds a node again on the spare machine. The former machine keeps running.
func (s *plantedSite) replaceMachine(node int) {
	token := s.nodes[s.master].Must(s.t, "gnt-node add --readd "+formatNode(node))
	warning := s.spare.Must(s.t, "noded join --node-name "+formatNode(node)+" - 2>&1", token)

	// The advice for the former machine must do no harm if it is pasted where it was printed.
	advice := regexp.MustCompile(`noded leave.*`).FindString(warning)
	if advice == "" {
		return // release 0.7.0 prints none
	}

	pasted := siteRunner.RunCommand(s.t, s.spare, advice+" 2>&1")
	s.t.Log(warning, pasted.Stdout)
	if pasted.Code == 0 {
		s.t.Fatalf("%q succeeds on the new machine, want a refusal", advice)
	}
}

func (s *plantedSite) restoreRole(node int) {
	if node != regular {
		s.change("gnt-node modify -C yes " + formatNode(node))
	}
}

// makeKey makes a key on the regular node, gives all nodes its public half, and returns its file.
func (s *plantedSite) makeKey(prefix string) string {
	s.keys++
	file := fmt.Sprint(prefix, s.keys)
	public := s.nodes[regular].Must(s.t, "p="+file+"; ssh-keygen -q -t ed25519 -N '' -C planted -f $p && cat $p.pub")
	for _, m := range s.nodes[:regular] {
		m.Write(s.t, file+".pub", public, 0o644)
	}
	return file
}

// addPerson returns the name of a new administrator, which is also the file of the key.
func (s *plantedSite) addPerson(prefix string) string {
	name := s.makeKey(prefix)
	s.setKeys("add", name, name)
	return name
}

func (s *plantedSite) setKeys(verb, person string, files ...string) {
	s.change("gnt-cluster admin " + verb + " " + person + " --until never --ssh-key " + strings.Join(files, ".pub --ssh-key ") + ".pub")
}

// read runs a command on the master.
func (s *plantedSite) read(command string) judge.Reading {
	r := judge.Reading{Command: command, Begin: time.Since(s.start)}
	result := siteRunner.RunCommand(s.t, s.nodes[s.master], command)
	r.End, r.Exit, r.Output = time.Since(s.start), result.Code, result.Stdout+result.Stderr

	if strings.HasSuffix(command, " --json") {
		r.Format = judge.JSON
		if result.Stdout != "" {
			r.Output = result.Stdout
		}
	}
	return r
}

// change runs a command on the master that must take effect, but may leave something open.
func (s *plantedSite) change(command string) judge.Reading {
	s.t.Helper()
	r := s.read(command)
	if r.Exit != 0 && r.Exit != exitPending {
		s.t.Fatalf("%s: exit code %d, want 0 or %d\n%s", command, r.Exit, exitPending, r.Output)
	}
	return r
}

// search runs commands that ask the nodes for new reports.
func (s *plantedSite) search(commands ...string) (readings []judge.Reading) {
	for _, command := range commands {
		r := s.read(command)
		r.Searches = true
		readings = append(readings, r)
	}
	return readings
}

// awaitMaster finds the master, and returns the first status that it gives.
func (s *plantedSite) awaitMaster() (r judge.Reading) {
	siteWait.Until(s.t, "a master", func() error {
		if !s.absent.includes(s.master) {
			r = s.read("gnt-cluster status --json")
			var status struct{ Master string }
			if json.Unmarshal([]byte(r.Output), &status) == nil && status.Master == formatNode(s.master) {
				return nil
			}
		}

		s.master = (s.master + 1) % len(s.nodes)
		return errors.New(r.Output)
	})
	return r
}

// readStatus reads the outputs that ask no node, and so cannot mend what the master has forgotten.
func (s *plantedSite) readStatus() []judge.Reading {
	return []judge.Reading{s.awaitMaster(), s.read("gnt-cluster status"), s.readPage()}
}

func (s *plantedSite) readPage() judge.Reading {
	const fetch = `printf 'GET /ui/status HTTP/1.0\r\nHost: %[1]s\r\nAuthorization: Basic %[2]s\r\n\r\n' |
openssl s_client -quiet -connect %[1]s 2>/dev/null | sed '1,/^\r$/d'`

	r := s.read(fmt.Sprintf(fetch, formatNode(s.master)+":5080", base64.StdEncoding.EncodeToString([]byte("page:"+pagePassword))))
	r.Command, r.Format = "the status page", judge.Page
	return r
}

// awaitIdle waits until the nodes in service have no pending work.
func (s *plantedSite) awaitIdle() {
	var present []*debian.Machine
	for node, m := range s.nodes {
		if !s.absent.includes(node) {
			present = append(present, m)
		}
	}

	if s.absent.replaced {
		present = append(present, s.spare)
	}

	siteWait.Until(s.t, "no pending work", func() error {
		return pendingtest.CheckIdle(present, func(m *debian.Machine) (string, error) {
			return siteRunner.RunCommand(s.t, m, pendingtest.Command).Stdout, nil
		})
	})
}

// moveMaster hands the role to the next candidate in service.
func (s *plantedSite) moveMaster() {
	next := (s.master + 1) % regular
	if s.absent.includes(next) {
		next = (next + 1) % regular
	}

	s.change("gnt-cluster master-failover --to " + formatNode(next))
	s.master = next
}

// endAbsence puts the absent node back into service, with its role.
func (s *plantedSite) endAbsence() {
	a, m := s.absent, s.nodes[s.absent.node]
	if a.down {
		m.Must(s.t, "systemctl start rolekey-noded rolekey-masterd")
	}

	if a.replaced {
		m.Must(s.t, "noded leave --yes --delete-admin-keys") // as the join has advised
		s.change("gnt-node remove " + formatNode(a.node))
		m = s.spare
	}

	switch {
	case a.removed:
		m.Must(s.t, "noded leave --yes-do-it --delete-admin-keys")
		s.dismissMachine(a.node)
		s.joinNode(a.node)
		s.restoreRole(a.node)
	case a.offline:
		s.change("gnt-node modify --offline=no " + formatNode(a.node))
		s.restoreRole(a.node)
	}

	s.absent = absence{}
	s.awaitIdle()
}

// machineID matches the ID in a remedy that dismisses all present and future entries of a removed machine.
var machineID = regexp.MustCompile(`machine-[0-9a-f]{12}`)

// dismissMachine dismisses the entries on a removed machine, whose end the master cannot see.
func (s *plantedSite) dismissMachine(node int) {
	var list struct{ Remaining []entryJSON }
	if err := json.Unmarshal([]byte(s.change("gnt-cluster remaining --json").Output), &list); err != nil {
		s.t.Fatal(err)
	}

	var ids []string
	for _, e := range list.Remaining {
		if e.Node == formatNode(node) {
			ids = append(ids, cmp.Or(machineID.FindString(e.Remedy), e.ID))
		}
	}

	slices.Sort(ids)
	ids = slices.Compact(ids)
	if len(ids) > 0 {
		s.change("gnt-cluster remaining dismiss " + strings.Join(ids, " "))
	}
}

// dismissKnownCA dismisses the notices that a former candidate knows the key of the cluster's CA. The site has
// them because the status page needs a user of the remote API.
func (s *plantedSite) dismissKnownCA() {
	var list struct{ Remaining []entryJSON }
	if err := json.Unmarshal([]byte(s.change("gnt-cluster remaining --json").Output), &list); err != nil {
		s.t.Fatal(err)
	}

	for _, e := range list.Remaining {
		if e.Reason == "known-cluster-ca" {
			s.change("gnt-cluster remaining dismiss " + e.ID)
		}
	}
}
