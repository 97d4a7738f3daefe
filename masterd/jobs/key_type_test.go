package jobs

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// sshdSide is what a machine says about the keys that its sshd refuses.
type sshdSide struct {
	refuses string // a key type; if set, all keys of people are refused, too
	err     error
	hangs   bool
	asked   int
}

const refusingSetting = "its configuration says PubkeyAcceptedAlgorithms"

func (w *world) SSHJudge(ctx context.Context, node cluster.NodeID, r rpc.SSHJudgeRequest) (reply rpc.SSHJudgeReply, err error) {
	w.mu.Lock()
	m := w.machines[node]
	m.sshd.asked++
	side, isUp := m.sshd, m.up
	w.mu.Unlock()

	switch {
	case !isUp:
		return reply, errors.New("no route to host")
	case side.hangs:
		<-ctx.Done()
		return reply, ctx.Err()
	case side.refuses == "":
		return reply, side.err
	}

	if r.KeyType != nil && r.KeyType.Type == side.refuses {
		reply.KeyType = fault.MakeList(fault.LoginRefused, refusingSetting)
	}
	for _, p := range r.People {
		reply.Refused = append(reply.Refused, rpc.RefusedKey{Key: p.SSH[0], Why: []string{refusingSetting}})
	}
	return reply, nil
}

// describeJudgments returns the job's findings about what sshd accepts, each as code, node and weight.
func describeJudgments(j *state.Job) string {
	var list []string
	for _, f := range j.Findings.SelectCode("key-type-refused", "key-type-unknown", "key-refused", "key-unjudged") {
		node, _, _ := strings.Cut(f.ListNames(finding.KindNode)[0], ".")
		list = append(list, string(f.Code)+" "+node+map[bool]string{false: " open", true: " advisory"}[f.Advisory])
	}
	return strings.Join(list, ", ")
}

func TestRefusedKeyTypeChangesNothing(t *testing.T) {
	for _, op := range []string{
		setCluster(`"ssh_key_type":"ecdsa"`),
		setCluster(`"ssh_key_type":"ecdsa","dry_run":true`),
		setCluster(`"ssh_key_type":"ecdsa","ssh_reach":"master"`),
		renew(`"new_ssh_keys":true,"ssh_key_type":"ecdsa"`),
		renew(`"new_ssh_keys":true,"ssh_key_type":"ecdsa","dry_run":true`),
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 4, 2)
			w.at(3).sshd.hangs = true
			w.at(4).sshd.refuses = "ecdsa"
			before := w.State()

			j := w.finish(w.submit(op))
			if j.Status != state.JobError || !strings.Contains(j.Error, "on node4.lab.test, "+refusingSetting) {
				t.Errorf("%s: the job is %s: %s; want a refusal that names node and setting", op, j.Status, j.Error)
			}
			if after := w.State(); after.Head().Hash != before.Head().Hash || after.Params.SSH() != before.Params.SSH() {
				t.Errorf("%s: the cluster has changed", op)
			}
		})
	}
}

func TestKeyTypeFindings(t *testing.T) {
	const toECDSA = `"ssh_key_type":"ecdsa"`
	tooOld := sshdSide{err: cluster.Errorf(cluster.CodeTooOld, "its noded is too old")}
	noECDSA, noEd25519 := sshdSide{refuses: "ecdsa"}, sshdSide{refuses: "ed25519"}
	offline := modify(3, `"offline":true`)

	for name, c := range map[string]struct {
		first   []string
		op      string
		sshd    sshdSide
		isAsked bool
		want    string
	}{
		"silent":                {nil, setCluster(toECDSA), sshdSide{hangs: true}, true, "key-type-unknown node3 open"},
		"too old":               {nil, setCluster(toECDSA), tooOld, true, "key-type-unknown node3 open"},
		"too old, in a renewal": {nil, renew(`"new_ssh_keys":true,` + toECDSA), tooOld, true, "key-type-unknown node3 open"},
		"offline":               {[]string{offline}, setCluster(toECDSA), noECDSA, false, "key-type-unknown node3 advisory"},
		"away from a refusal":   {nil, setCluster(toECDSA), noEd25519, true, ""},
		"same type":             {nil, setCluster(`"ssh_key_type":"ed25519"`), noEd25519, false, ""},
		"plain renewal":         {nil, renew(`"new_ssh_keys":true,"ssh_key_type":"ed25519"`), noEd25519, false, ""},
		"no logins":             {nil, setCluster(toECDSA + `,"ssh_reach":"none"`), noECDSA, false, ""},
		"with a revocation":     {nil, setCluster(toECDSA + `,"rapi_may_promote":false`), noECDSA, true, "key-type-refused node3 open"},
		"logins begin": {
			[]string{setCluster(`"ssh_reach":"none"`)}, setCluster(`"ssh_reach":"candidates"`), noEd25519, true, "key-type-refused node3 open",
		},
		"back online": {[]string{offline}, modify(3, `"offline":false`), noEd25519, true, "key-type-refused node3 advisory"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3, 2)
				for _, op := range c.first {
					w.finish(w.submit(op))
				}
				w.at(3).sshd = c.sshd

				j := w.finish(w.submit(c.op))
				if got := describeJudgments(j); j.Status != state.JobSuccess || got != c.want {
					t.Errorf("the job is %s (%s) with %q, want success with %q", j.Status, j.Error, got, c.want)
				}
				if isAsked := w.at(3).sshd.asked > 0; isAsked != c.isAsked {
					t.Errorf("the node was asked: %t, want %t", isAsked, c.isAsked)
				}
			})
		})
	}
}

// The clock is virtual.
func TestSilentSSHDDoesNotHoldUpRevocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 2)
		w.at(3).sshd.hangs = true
		w.submit(setCluster(`"ssh_key_type":"ecdsa"`))

		start := time.Now()
		j := w.finish(w.submit(modify(2, `"master_candidate":false,"auto_promote":true`)))
		if took := time.Since(start); j.Status != state.JobSuccess || took >= 5*time.Second {
			t.Errorf("the demotion is %s (%s) after %s, want success before the node's time is up", j.Status, j.Error, took)
		}
	})
}

func TestRefusedKeyOfPersonIsWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4, 2)
		w.at(3).sshd.refuses = "ecdsa"
		w.at(4).sshd.err = cluster.Errorf(cluster.CodeTooOld, "its noded is too old")

		key := personalKey(t)
		for _, more := range []string{`,"dry_run":true`, ""} {
			j := w.finish(w.submit(admin("alice", `"new":true,"ssh":`+keyJSON(t, key)+more)))
			if got, want := describeJudgments(j), "key-refused node3 advisory, key-unjudged node4 advisory"; got != want {
				t.Errorf("adding%s: got %q (%s), want %q", more, got, j.Error, want)
			}
		}

		w.at(3).sshd.asked = 0
		j := w.finish(w.submit(admin("alice", `"remove":true,"force":true`)))
		if j.Status != state.JobSuccess || w.at(3).sshd.asked > 0 {
			t.Errorf("the removal is %s (%s) after %d questions, want success without any", j.Status, j.Error, w.at(3).sshd.asked)
		}
	})
}
