package roles

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// The table changes node3, or the master. node2 is a regular node that may be promoted.

// startingRoles has the changes that give a regular node3 each role.
var startingRoles = map[string][]flags{
	"master":            nil,
	"regular":           nil,
	"candidate":         {{"master_candidate": true}},
	"demoted":           {{"master_candidate": false}},
	"drained":           {{"drained": true}},
	"offline":           {{"offline": true}},
	"offline candidate": {{"master_candidate": true}, {"offline": true}},
	"incapable":         {{"master_capable": false}},
}

type flags = map[string]bool

// request is a change by flags, or by the name of a role.
type request struct {
	flags flags
	role  string
	rapi  bool
}

// listRequests leaves out those that set several flags to true, which are refused whatever the node is.
func listRequests() (list []request) {
	for _, role := range []string{"regular", "master-candidate", "drained", "offline"} {
		list = append(list, request{role: role, rapi: true})
	}
	for number := 1; number < 3*3*3*3; number++ {
		f, digits, set := flags{}, number, 0
		for _, name := range []string{"master_candidate", "drained", "offline", "master_capable"} {
			if digits%3 > 0 {
				f[name] = digits%3 == 2
			}
			set, digits = set+digits%3/2, digits/3
		}
		if set <= 1 {
			list = append(list, request{flags: f}, request{flags: f, rapi: true})
		}
	}
	return list
}

// TestClaimsAgreeWithMap tries every request on every role, with a full and a short pool. CI tries a
// sample, which has the requests that end a maintenance with a demotion.
func TestClaimsAgreeWithMap(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.RequirePrograms(t, "curl")
	s := startSite(t, lab.Config{Nodes: 3, CandidatePoolSize: 1})
	s.runScript("echo 'a good password' | gnt-cluster rapi-user add ops --permission write --password-file -\n" +
		"gnt-cluster modify --master-capability-rapi-modifiable=yes")
	b := &table{site: s, api: kit.NewRAPI(s.FindNode(s.master))}
	defer b.api.Close()
	number, tried := 0, 0
	for _, pool := range []int{1, 2} {
		s.runScript(fmt.Sprint("gnt-cluster modify --candidate-pool-size ", pool))
		for _, role := range slices.Sorted(maps.Keys(startingRoles)) {
			for _, r := range listRequests() {
				endsMaintenance := r.role == "regular" || maps.Equal(r.flags, flags{"master_candidate": false, role: false})
				if number++; endsMaintenance || number%37 == 0 || suite.Includes(suite.Systems) {
					b.prepareRole(role)
					b.checkRequest(role, pool, r)
					tried++
				}
			}
		}
	}
	t.Logf("%d of %d cases", tried, number)
}

type table struct {
	*site
	api      *kit.RAPI // on the master's socket
	prepared string    // the role that node3 still has from prepareRole
}

func (b *table) modifyNode(node string, changes ...flags) {
	for _, f := range changes {
		job, err := b.api.Modify(b.Ctx, node, f)
		b.Check(err)
		b.Check(b.api.Wait(b.Ctx, job))
	}
}

func (b *table) prepareRole(role string) {
	if b.prepared == role {
		return
	}
	b.runScript("gnt-node demote --auto-promote node2 node3")
	b.modifyNode("node3", flags{"master_candidate": false, "drained": false, "offline": false, "master_capable": true}, flags{"master_capable": true})
	b.modifyNode("node3", startingRoles[role]...)
	b.modifyNode("node2", flags{"master_capable": true})
	b.prepared = role
}

func (b *table) checkRequest(role string, pool int, r request) {
	node := "node3"
	if role == "master" {
		node = "node1"
	}
	before := b.listCandidates()
	plan, isPlanned := b.sendRequest(node, r, true)
	text, isAccepted := b.sendRequest(node, r, false)
	if isAccepted {
		b.prepared = ""
	}
	after := b.listCandidates()
	gained, isCandidate := listGained(before, after), slices.Contains(after, node)
	wanted, isGiven := r.flags["master_candidate"]
	mayPromote := pool == 2 && (role == "drained" || strings.HasPrefix(role, "offline"))
	if r.role != "" {
		wanted, isGiven = r.role == "master-candidate" || r.role == "regular" && mayPromote, true
	}
	hasProof := strings.Contains(text, "refuse its certificate") || strings.Contains(text, "Remaining access of")
	for problem, applies := range map[string]bool{
		"the dry run differs":                          isPlanned != isAccepted || !slices.Equal(listAnnounced(plan, "Would promote"), gained),
		"the announcements differ from the promotions": !slices.Equal(listAnnounced(text, "Promoted"), gained),
		"a refusal has changed the map":                !isAccepted && !slices.Equal(before, after),
		"the node has not the role that was asked for": isAccepted && isGiven && wanted != isCandidate,
		"a candidate has the proof of a demotion":      isCandidate && hasProof,
		"a demotion has no proof":                      !isCandidate && slices.Contains(before, node) && !hasProof,
		"the exception is not explained":               r.role == "regular" && mayPromote != strings.Contains(text, `the role "regular" promotes`),
	} {
		if applies {
			b.T.Errorf("%s, pool of %d, %+v: %s; from %v to %v\ndry run:\n%s\nrun:\n%s", role, pool, r, problem, before, after, plan, text)
		}
	}
}

// sendRequest returns the output of the command, or the texts of the job's findings.
func (b *table) sendRequest(node string, r request, dryRun bool) (text string, isAccepted bool) {
	if r.rapi {
		return b.sendOverRAPI(node, r, dryRun)
	}
	args := []string{"gnt-node", "modify", "--auto-promote", "--dry-run=" + strconv.FormatBool(dryRun), node}
	for name, value := range r.flags {
		args = append(args, fmt.Sprintf("--%s=%t", strings.ReplaceAll(name, "_", "-"), value))
	}
	run, err := b.Sh(b.Ctx, b.master, args...)
	b.Check(err)
	if run.Code != 0 && !strings.Contains(run.Stderr, "prerequisites not met") {
		b.T.Fatalf("%q: %+v", args, run)
	}
	return run.Stdout + run.Stderr, run.Code == 0
}

func (b *table) sendOverRAPI(node string, r request, dryRun bool) (text string, isAccepted bool) {
	verb, path, body := http.MethodPut, "/role?auto-promote=1", strconv.Quote(r.role)
	if r.role == "" {
		f := flags{"auto_promote": true}
		maps.Copy(f, r.flags)
		encoded, err := json.Marshal(f)
		b.Check(err)
		verb, path, body = http.MethodPost, "/modify?", string(encoded)
	}
	if dryRun {
		path += "&dry-run=1"
	}
	reply := b.WantExit(0, b.master, "curl", "-sSkf", "--noproxy", "*", "-u", "ops:a good password", "-X", verb, "-H", "Content-Type: application/json",
		"-d", body, "https://"+b.FindNode(b.master).Address+":5080/2/nodes/"+node+path)
	id, err := strconv.ParseInt(strings.TrimSpace(reply.Stdout), 10, 64)
	b.Check(err)
	isAccepted = b.api.Wait(b.Ctx, id) == nil
	var job wire.Job
	b.Check(b.api.Call(b.Ctx, http.MethodGet, fmt.Sprint("/2/jobs/", id), nil, &job))
	for _, f := range job.Findings {
		text += f.Text + "\n"
	}
	return text, isAccepted
}
