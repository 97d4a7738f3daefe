package jobs

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
)

const (
	danaRecipient = `"recipient":"age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"`
	allOptions    = "--new-cluster-certificate --new-signing-keys --new-gossip-key --new-ssh-keys"
	certOptions   = "--new-node-certificates"
)

var (
	renewOnlySSH    = renew(`"new_ssh_keys":true`)
	renewOnlyGossip = renew(`"new_gossip_key":true`)
	renewOnlyRAPI   = renew(`"new_rapi_certificate":true`)
	removeDana      = admin("dana", `"remove":true`)
)

// holdWhen blocks the master after the first commit whose state satisfies the condition, until its
// context ends. The channel is closed then.
func (w *queueWorld) holdWhen(holds func(*state.State) bool) <-chan struct{} {
	var once atomic.Bool
	held := make(chan struct{})
	w.afterChange = func(ctx context.Context) {
		if holds(w.State()) && !once.Swap(true) {
			close(held)
			<-ctx.Done()
		}
	}
	return held
}

// holdRenewal starts root's renewal, and holds it when the state satisfies the condition. It goes on
// when a revocation has suspended it, or with the next master.
func (w *queueWorld) holdRenewal(op string, holds func(before, now *state.State) bool) (renewal int64) {
	w.t.Helper()
	before, renewal := w.State(), w.ask(rootActor, op)
	held := w.holdWhen(func(s *state.State) bool { return s.Jobs[renewal].HasCommitted() && holds(before, s) })
	w.start()
	<-held
	return renewal
}

func atOnce(_, _ *state.State) bool { return true }

func hasNextCA(_, s *state.State) bool { return s.CA.Next != nil }

func hasSwitchedCA(before, s *state.State) bool { return !slices.Equal(before.CA.Cert, s.CA.Cert) }

func hasNewMap(before, s *state.State) bool { return s.Head().Version != before.Head().Version }

func hasNewGossipKey(_, s *state.State) bool { return len(s.GossipKeys()) > 1 }

func hasNewSSHKey(before, s *state.State) bool {
	return !slices.EqualFunc(before.Node(s.Master).Keys.SSH, s.Node(s.Master).Keys.SSH, cluster.SSHKey.Equal)
}

func hasNewRAPIKey(before, s *state.State) bool { return s.RAPI.Since.After(before.RAPI.Since) }

func hasNewRoots(before, s *state.State) bool { return !slices.Equal(rootsOf(before), rootsOf(s)) }

// addDana returns the setup that adds a person with an SSH key. Node 5 has the tag db.
func addDana(fields string) func(*queueWorld) {
	return func(w *queueWorld) {
		w.lab.Isolate(5, "db")
		w.finish(w.submit(admin("dana", `"new":true,`+fields+`"ssh":`+keyJSON(w.t, personalKey(w.t)))))
	}
}

func runSetParams(fields string) func(*queueWorld) { return func(w *queueWorld) { w.setUp(fields) } }

// readerCase is a revocation at one point of a renewal, and what the renewal must say.
type readerCase struct {
	setUp      func(*queueWorld)
	renewal    string
	when       func(before, now *state.State) bool
	revocation string
	named      string // "": the renewal is complete
	repeat     string
}

var readerCases = map[string]readerCase{
	"person, nothing made":    {nil, renewAllOp, atOnce, removeCarol, "", ""},
	"person, next authority":  {nil, renewAllOp, hasNextCA, removeCarol, "", ""},
	"person, new authority":   {nil, runRenewCA, hasSwitchedCA, removeCarol, "person carol", "--new-cluster-certificate"},
	"person, last part":       {nil, renewAllOp, hasNewSSHKey, removeCarol, "person carol", allOptions},
	"person, one node":        {nil, renew(`"new_node_certificates":true,"node_name":"node4"`), hasNewMap, removeCarol, "person carol", certOptions + " --node node4"},
	"person, no gossip key":   {nil, renewOnlyGossip, atOnce, removeCarol, "", ""},
	"person, gossip key":      {nil, renewOnlyGossip, hasNewGossipKey, removeCarol, "person carol", "--new-gossip-key"},
	"person, shared key":      {runSetParams(toShared), renewOnlySSH, hasNewSSHKey, removeCarol, "", ""},
	"person, no roots":        {grantUnserved, runReplaceAuthorities, atOnce, removeCarol, "", ""},
	"person, roots":           {grantUnserved, runReplaceAuthorities, hasNewRoots, removeCarol, "person carol", "--new-service-authorities --now"},
	"person, only for RAPI":   {nil, renewCerts, hasNewMap, admin("bob", `"certificate":{"permission":"read"}`), "", ""},
	"key removed":             {addDana(danaRecipient + ","), renewOnlySSH, hasNewMap, admin("dana", `"remove_ssh":["all"]`), "person dana", "--new-ssh-keys"},
	"places limited":          {nil, renewCerts, hasNewMap, admin("carol", `"from":["192.0.2.0/24"]`), "person carol", certOptions},
	"places limited earlier":  {limitCarol, renewCerts, hasNewMap, modify(4, `"drained":true`), "", ""},
	"end in the future":       {nil, renewCerts, hasNewMap, admin("carol", `"until":"2199-01-01T00:00:00Z"`), "", ""},
	"ended earlier":           {addExpiredDana, renewCerts, hasNewMap, removeDana, "", ""},
	"recipient key":           {addDana(danaRecipient + ","), renewOnlySSH, hasNewMap, admin("dana", `"recipient":"","force":true`), "person dana", "--new-ssh-keys"},
	"scope narrowed":          {addDana(""), renewOnlySSH, hasNewMap, admin("dana", `"on":["tag:db"]`), "person dana", "--new-ssh-keys"},
	"scoped, certificates":    {addDana(`"on":["tag:db"],`), renewCerts, hasNewMap, removeDana, "person dana", certOptions},
	"scoped, SSH keys":        {addDana(`"on":["tag:db"],`), renewOnlySSH, hasNewMap, removeDana, "", ""},
	"scoped to no node":       {addDana(`"on":["tag:other"],`), renewCerts, hasNewMap, removeDana, "", ""},
	"candidate, SSH keys":     {nil, renewOnlySSH, hasNewMap, modify(3, demote3), "node3.lab.test", "--new-ssh-keys"},
	"candidate, shared key":   {runSetParams(toShared), renewCerts, hasNewMap, modify(3, demote3), "node3.lab.test", certOptions},
	"candidate without reach": {runSetParams(`"ssh_reach":"none"`), renewCerts, hasNewMap, modify(3, demote3), "", ""},
	"candidate, gossip key":   {nil, renewOnlyGossip, hasNewGossipKey, modify(3, demote3), "", ""},
	"offline, no gossip key":  {nil, renewOnlyGossip, atOnce, modify(5, `"offline":true`), "", ""},
	"offline, gossip key":     {nil, renewOnlyGossip, hasNewGossipKey, modify(5, `"offline":true`), "node5.lab.test", "--new-gossip-key"},
	"added again, gossip key": {nil, renewOnlyGossip, hasNewGossipKey, readd(5), "node5.lab.test", "--new-gossip-key"},
	"person, RAPI":            {nil, renewOnlyRAPI, hasNewRAPIKey, removeCarol, "person carol", "--new-rapi-certificate"},
	"person, no RAPI key":     {nil, renewOnlyRAPI, atOnce, removeCarol, "", ""},
	"reach ended":             {nil, renewCerts, hasNewMap, setCluster(`"ssh_reach":"none"`), "node1.lab.test, node2.lab.test, node3.lab.test", certOptions},
	"removed, gossip key":     {nil, renewOnlyGossip, hasNewGossipKey, remove(5), "", ""},
}

func grantUnserved(w *queueWorld) {
	w.grant()
	w.serving = false
}

func limitCarol(w *queueWorld) { w.finish(w.submit(admin("carol", `"from":["192.0.2.0/24"]`))) }

func addExpiredDana(w *queueWorld) {
	addDana(`"until":"` + w.Now().Add(time.Minute).Format(time.RFC3339) + `",`)(w)
	w.lab.Now = w.lab.Now.Add(2 * time.Minute)
}

// TestG4RenewalNamesWhoMayKnowItsKeys, and nobody else.
func TestG4RenewalNamesWhoMayKnowItsKeys(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, c := range readerCases {
		t.Run(name, func(t *testing.T) {
			inQueueWorld(t, func(t *testing.T, w *queueWorld) {
				if w.gossips(); c.setUp != nil {
					c.setUp(w)
				}
				renewal := w.holdRenewal(c.renewal, c.when)
				w.at(5).up = !strings.Contains(c.revocation, "offline")
				w.expect(w.ask(rootActor, c.revocation), state.JobSuccess)
				w.expectNamed(renewal, c.named, c.repeat)
			})
		})
	}
}

// expectNamed waits for a renewal, and checks whom it names and what it says to repeat.
func (w *queueWorld) expectNamed(renewal int64, named, repeat string) {
	w.t.Helper()
	w.expect(renewal, state.JobSuccess)
	log, got := w.logOf(renewal), strings.Join(listIncomplete(w.job(renewal)), ", ")
	if got != named || named != "" && !strings.Contains(log, "repeat the renewal: gnt-cluster renew-crypto "+repeat+"\n") {
		w.t.Errorf("it names %q, want %q and %q:\n%s", got, named, repeat, log)
	}
}

func listIncomplete(j *state.Job) (names []string) {
	var pairs [][2]string
	_ = json.Unmarshal(j.OpResult[0], &pairs) // an error names nobody
	for _, p := range pairs {
		if p[0] == opcode.ResultIncomplete {
			names = append(names, p[1])
		}
	}
	return names
}

// TestG7MasterDiesWhileRenewalWaits: the master dies in the hook of the revocation that has suspended a
// renewal of everything. The next one ends both, and names the person.
func TestG7MasterDiesWhileRenewalWaits(t *testing.T) {
	for _, phase := range []string{"pre", "post"} {
		inQueueWorld(t, func(t *testing.T, w *queueWorld) {
			w.gossips()
			w.hangs = inPhase("cluster-modify", phase)
			before, renewal := w.State(), w.holdRenewal(renewAllOp, hasNewSSHKey)
			removal := w.ask(rootActor, removeCarol)
			if synctest.Wait(); w.job(renewal).Status != state.JobWaiting || w.job(removal).HasCommitted() != (phase == "post") {
				t.Fatalf("%s: the renewal is %s, the removal %s", phase, w.job(renewal).Status, w.job(removal).Status)
			}
			if w.start(); w.job(renewal).Status != state.JobWaiting {
				t.Errorf("%s: the next master does not let the removal go first", phase)
			}
			w.expect(removal, state.JobSuccess)
			w.expectNamed(renewal, "person carol", allOptions)
			if err := w.checkAllNew(before); err != nil {
				t.Errorf("%s: %v", phase, err)
			}
		})
	}
}

// TestG7LaterMasterJudgesAlike: the master dies after the renewal was resumed. The next one names a person who
// was removed after the switch, and none who was removed before the authority was made.
func TestG7LaterMasterJudgesAlike(t *testing.T) {
	for named, when := range map[string]func(_, _ *state.State) bool{"": hasNextCA, "person carol": hasSwitchedCA} {
		inQueueWorld(t, func(t *testing.T, w *queueWorld) {
			w.gossips()
			before, renewal := w.State(), w.holdRenewal(renewAllOp, when)
			w.stop()
			w.finish(w.ask(rootActor, removeCarol))
			held := w.holdWhen(func(s *state.State) bool { return hasNewSSHKey(before, s) })
			w.start()
			<-held
			w.start()
			w.expectNamed(renewal, named, allOptions)
		})
	}
}

// TestResumedRenewalKeepsMissedSigner: a candidate that does not answer is named, and does not fail a
// renewal that has replaced the signing keys of the others.
func TestResumedRenewalKeepsMissedSigner(t *testing.T) {
	inQueueWorld(t, func(t *testing.T, w *queueWorld) {
		w.at(3).up = false
		renewal := w.holdRenewal(renew(`"new_signing_keys":true`), hasNewMap)
		w.ask(rootActor, modify(5, `"drained":true`))
		if w.expect(renewal, state.JobSuccess); !strings.Contains(w.logOf(renewal), "keeps its old signing key") || !w.node(3).Keys.RenewSigning {
			t.Error(w.logOf(renewal))
		}
	})
}
