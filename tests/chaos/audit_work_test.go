package chaos

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/tests/chaos/judge"
	debian "rolekey/tests/harness/machines"
)

// burstSize is a number of logins that exceeds a key's allowance of 60 lines, also on a slow machine.
const burstSize = 75

// loginsPerPage is a number of logins whose lines fill a page of memory. On a full disk, a log can still
// grow to the end of its last page.
const loginsPerPage = 14

// loginScript logs in to the node $node $n times with the key in the file $key. It prints the key's
// fingerprint, and for each login the microseconds before and after it, and the client's address and port.
const loginScript = `set -e; ssh-keygen -lf $key | cut -d' ' -f2
for i in $(seq $n); do
	began=${EPOCHREALTIME/./}
	said=$(ssh -n -F /dev/null -i $key -oBatchMode=yes -oIdentitiesOnly=yes -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null \
		-oLogLevel=ERROR -oKexAlgorithms=ecdh-sha2-nistp256 $node 'echo ${EPOCHREALTIME/./} ${SSH_CLIENT% *}')
	echo $began $said
done`

// logIn makes n logins, one after the other, and lists them. All machines share the runner's clock.
func (s *auditSite) logIn(from *debian.Machine, keyFile, person string, node, n int) {
	out := from.Must(s.t, fmt.Sprintf("key=%s node=%s n=%d; %s", keyFile, formatNode(node), n, loginScript))
	key, rest, _ := strings.Cut(out, "\n")

	for line := range strings.Lines(rest) {
		var began, ended int64
		var address, port string
		if _, err := fmt.Sscan(line, &began, &ended, &address, &port); err != nil {
			s.t.Fatalf("the login printed %q: %v", line, err)
		}

		s.ledger.Logins = append(s.ledger.Logins, judge.Login{
			Period: judge.Period{Since: time.UnixMicro(began), Until: time.UnixMicro(ended)},
			Node:   formatNode(node),
			Remote: address + ":" + port,
			Key:    key,
			Person: person,
		})
	}
}

func (s *auditSite) logInAsPerson(node, n int) { s.logIn(s.desk, lastOfTeam, lastOfTeam, node, n) }

func (s *auditSite) logInUnmanaged(node, n int) { s.logIn(s.desk, unmanagedKey, "", node, n) }

// logInAsCandidate goes on from another candidate to the node, as Ganeti's administrators do.
func (s *auditSite) logInAsCandidate(node, n int) {
	from := pick(s.dice, slices.DeleteFunc(s.listCandidates(), func(c int) bool { return c == node }))
	s.logIn(s.nodes[from], "/var/lib/rolekey/ssh/id", "", node, n)
}

// loginKinds has a function for each kind of key.
var loginKinds = []func(s *auditSite, node, n int){(*auditSite).logInAsPerson, (*auditSite).logInUnmanaged, (*auditSite).logInAsCandidate}

// changeKinds are the changes that can be made during any fault.
var changeKinds = []func(*auditSite){(*auditSite).changeGuest, (*auditSite).addTags, (*auditSite).toggleGrant, (*auditSite).createToken}

// work logs in to the node with each kind of key, and makes a change. With a burst, one key logs in
// burstSize times at the end, so that its count is still in noded's memory when work returns.
func (s *auditSite) work(node int, hasBurst bool) {
	s.awaitMaster()
	pick(s.dice, changeKinds)(s)

	for _, logIn := range loginKinds {
		logIn(s, node, 1)
	}
	if hasBurst {
		pick(s.dice, loginKinds)(s, node, burstSize)
	}
}

// change runs a command on the master, lists the items that it changes, and reports whether it succeeded. A
// command may fail during a fault. Its outcome is then unknown, and nothing is listed.
func (s *auditSite) change(command, input string, items ...judge.Change) bool {
	began := time.Now()
	r := siteRunner.RunCommand(s.t, s.nodes[s.master], command, input)
	period := judge.Period{Since: began, Until: time.Now()}

	s.logf("%s# %.70s: exit code %d", formatNode(s.master), command, r.Code)
	if r.Code != 0 && r.Code != exitPending {
		if !s.isFailing {
			s.t.Fatalf("the command failed without a fault:\n%s%s", r.Stdout, r.Stderr)
		}
		s.t.Log(r.Stderr)
		return false
	}

	var witnesses []string
	for _, node := range slices.DeleteFunc(s.listCandidates(), s.isStopped) {
		witnesses = append(witnesses, formatNode(node))
	}
	for _, c := range items {
		c.Period = period
		c.Master = formatNode(s.master)
		c.Witnesses = witnesses
		s.ledger.Changes = append(s.ledger.Changes, c)
	}
	return true
}

const changeAct = "change_committed"

// changeGuest removes the guest, or adds one if there is none. A new guest logs in to the master.
func (s *auditSite) changeGuest() {
	if name := s.guest; name != "" {
		s.guest = ""
		s.change("gnt-cluster admin remove "+name, "", judge.Change{Act: changeAct, Target: name, Mark: "administrator=removed"})
		return
	}

	name := s.makeName("guest")
	added := judge.Change{Act: changeAct, Target: name, Mark: "administrator=added"}
	if s.change("gnt-cluster admin add "+name+" --until never --ssh-key -", s.makeKey(name), added) {
		s.guest = name
		if !s.isFailing {
			s.logIn(s.desk, name, name, s.master, 1)
		}
	}
}

// addTags gives a node so many tags that their list needs more than 256 bytes.
func (s *auditSite) addTags() {
	node := formatNode(s.dice.IntN(auditNodes))
	command := "gnt-node add-tags " + node

	var items []judge.Change
	for range 12 {
		tag := s.makeName("service:long-name-of-")
		command += " " + tag
		items = append(items, judge.Change{Act: changeAct, Target: node, Mark: `"` + tag + `"`})
	}
	s.change(command, "", items...)
}

// toggleGrant gives the whole team a grant, or takes it from all but the first person.
func (s *auditSite) toggleGrant() {
	people := listTeam()
	if s.hasTeam {
		people = people[:1]
	}

	var selectors []string
	var items []judge.Change
	for i, name := range people {
		selectors = append(selectors, "admin:"+name)
		if i > 0 {
			items = append(items, judge.Change{Act: changeAct, Mark: `"admin:` + name + `"`, Recurs: true, Person: name})
		}
	}

	to, _ := json.Marshal(selectors) // strings can always be encoded
	file := fmt.Sprintf("[authority.team]\nrenew = \"automatic\"\n[grant.kubectl]\ncertificate = \"team\"\nto = %s\n", to)
	isDone := s.change("gnt-cluster grants apply -", file, items...)

	// After a failure the team may have the grant, so the next command must be the one that lists nothing.
	s.hasTeam = !isDone || !s.hasTeam
}

func (s *auditSite) createToken() {
	name := s.makeName("planned") + ".example.com"
	s.change("gnt-node add "+name, "", judge.Change{Act: "admission_created", Target: name})
}

// swapRoles promotes the regular node, and demotes a candidate that is not the master.
func (s *auditSite) swapRoles() {
	promoted, demoted := s.regular, s.pickFollower()
	describe := func(node int, role string) judge.Change {
		return judge.Change{Act: changeAct, Target: formatNode(node), Mark: "role=" + role, Recurs: true}
	}

	s.change("gnt-node modify -C yes "+formatNode(promoted), "", describe(promoted, "master-candidate"))
	s.awaitIdle()

	s.regular = demoted
	s.change("gnt-node modify -C no "+formatNode(demoted), "", describe(demoted, "regular"))
	s.awaitIdle()
}
