package jobs

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/hooks"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// RootKeys answers with the keys that the test gave to the machine.
func (w *world) RootKeys(ctx context.Context, node cluster.NodeID) (reply rpc.RootKeysReply, err error) {
	err = w.call(ctx, "root keys "+w.name(node), func() error {
		m := w.machines[node]
		if !m.up {
			return errors.New("no route to host")
		}
		reply.Keys = m.foreign
		reply.Truncated = len(m.foreign) == rpc.MaxRootKeys
		return nil
	})
	return reply, err
}

// admin returns the operation that changes a person.
func admin(name, fields string) string {
	return fmt.Sprintf(`{"OP_ID":"OP_CLUSTER_ADMIN","name":%q,%s}`, name, fields)
}

func keyJSON(t *testing.T, keys ...cluster.SSHKey) string {
	t.Helper()
	b, err := json.Marshal(keys)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// personalKey makes a real key, because jobs check them.
func personalKey(t *testing.T) cluster.SSHKey {
	t.Helper()
	_, key, err := sshkeys.Generate(cluster.DefaultSSHKey, "test")
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// TestG4RemovedPersonIsInNoMap: a person comes with one map and goes with one.
func TestG4RemovedPersonIsInNoMap(t *testing.T) {
	w := newWorld(t, 3, 1)
	key, other := personalKey(t), personalKey(t)
	wantSuccess(t, w.finish(w.submit(admin("bob", `"new":true,"ssh":`+keyJSON(t, other)))), `[["ssh_key_added","`+sshkeys.Fingerprint(other)+`"],["from","anywhere"],["until","never"]]`)
	at := w.State().Head().Version
	j := w.finish(w.submit(admin("alice", `"new":true,"ssh":`+keyJSON(t, key)+`,"from":["192.0.2.0/24","node:node2"]`)))
	wantSuccess(t, j, `[["ssh_key_added","`+sshkeys.Fingerprint(key)+`"],["from","192.0.2.0/24, node:node2.lab.test"],["until","never"]]`)
	p := w.State().HeadMap().Person("alice")
	if p == nil || !p.SSH[0].Equal(key) || len(p.From) != 2 || w.State().Head().Version.Version != at.Version+1 {
		t.Fatalf("in the map: %+v", p)
	}
	w.at(3).up = false
	j = w.finish(w.submit(admin("alice", `"remove":true`)))
	wantSuccess(t, j, `[["ssh_key_removed","`+sshkeys.Fingerprint(key)+`"]]`)
	if w.State().HeadMap().Person("alice") != nil || w.State().Admin("alice") != nil {
		t.Error("alice is still there")
	}
	if len(j.Unreachable) != 1 {
		t.Errorf("unreachable: %+v", j.Unreachable)
	}
}

// TestAdminCertificate: certificate and SSH key come in one entry of the log, and end
// together.
func TestAdminCertificate(t *testing.T) {
	w := newWorld(t, 2, 1)
	key, err := pki.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	csr, err := pki.NewCSR(key)
	if err != nil {
		t.Fatal(err)
	}
	until := w.Now().Add(48 * time.Hour)
	op := fmt.Sprintf(`"new":true,"until":%q,"ssh":%s,"certificate":{"permission":"write","csr":%q,"days":30}`,
		until.Format(time.RFC3339), keyJSON(t, personalKey(t)), base64.StdEncoding.EncodeToString(csr))
	if j := w.finish(w.submit(admin("alice", op+`,"dry_run":true`))); j.Status != state.JobSuccess || strings.Contains(string(j.OpResult[0]), "BEGIN") {
		t.Errorf("a dry run: %s %s", j.Status, j.OpResult[0])
	}
	w.calls = nil
	j := w.finish(w.submit(admin("alice", op)))
	var result [][2]string
	if err := json.Unmarshal(j.OpResult[0], &result); err != nil || j.Status != state.JobSuccess {
		t.Fatalf("%v, job is %s: %s", err, j.Status, j.Error)
	}
	block, _ := pem.Decode([]byte(result[len(result)-2][1]))
	cert, err := pki.ParseCertDER(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	listed := w.State().RAPI.Admin(cluster.DigestOf(block.Bytes))
	if listed == nil || listed.Permission != cluster.PermissionWrite || cert.NotAfter.After(until) || w.State().HeadMap().Person("alice") == nil {
		t.Errorf("certificate until %s, listed as %+v", cert.NotAfter, listed)
	}
	if n := strings.Count(strings.Join(w.calls, " "), "change admin"); n != 1 {
		t.Errorf("%d changes: %q", n, w.calls)
	}
	wantSuccess(t, w.finish(w.submit(admin("alice", `"certificate":{"permission":"read"}`))), `[["permission","read"]]`)
	if a := w.State().RAPI.Admin(listed.Digest); a == nil || a.Permission != cluster.PermissionRead {
		t.Errorf("after the change of the permission: %+v", a)
	}
	if j := w.finish(w.submit(admin("alice", `"remove":true,"force":true`))); j.Status != state.JobSuccess || len(w.State().RAPI.Admins) > 0 {
		t.Errorf("the removal is %s, and leaves %d certificates", j.Status, len(w.State().RAPI.Admins))
	}
}

// TestG4PeopleHaveTheirOwnBounds: an unreachable node refuses a person when the person's own
// time is over, or the lease of people, and not with the keys of nodes.
func TestG4PeopleHaveTheirOwnBounds(t *testing.T) {
	w := newWorld(t, 2, 1)
	w.at(2).up = false
	lease := w.Now().Add(30 * 24 * time.Hour).UTC()
	w.people = map[string]time.Time{string(statetest.Name(2)): lease}
	until := w.Now().Add(time.Hour).UTC()
	for _, c := range []struct {
		op   string
		want time.Time
	}{
		{`"new":true,"ssh":` + keyJSON(t, personalKey(t)), lease},
		{`"until":"` + until.Format(time.RFC3339) + `"`, lease}, // the old map has no end
		{`"no_end":true`, until.Truncate(time.Second)},
		{`"remove":true,"force":true`, lease},
		{`"remove":true`, lease}, // once more
	} {
		j := w.finish(w.submit(admin("alice", c.op)))
		if j.Status != state.JobSuccess || len(j.Unreachable) != 1 || !j.Unreachable[0].SSHUntil.Equal(c.want) {
			t.Errorf("%s: job is %s (%s), %+v, want %s", c.op, j.Status, j.Error, j.Unreachable, c.want)
		}
	}
}

// TestG7AdminCrash: if the master dies at any moment of a removal, the next one finishes it
// and records what remains.
func TestG7AdminCrash(t *testing.T) {
	for i, over := 0, false; !over; i++ {
		w := newWorld(t, 3, 1)
		key := personalKey(t)
		w.finish(w.submit(admin("alice", `"new":true,"ssh":`+keyJSON(t, key))))
		w.remaining = remaining.List{makeEntry(makePersonHolder("alice"), 3, remaining.UnmanagedLine, remaining.Open)}
		w.calls, w.dieAt, w.after = nil, i/2, i%2 == 1
		id := w.submit(admin("alice", `"remove":true,"force":true`))
		over = w.reign(id) == nil
		w.dieAt = -1
		j := w.finish(id)
		if j.Status != state.JobSuccess || w.State().HeadMap().Person("alice") != nil || len(j.ListRemaining()) != 1 || !strings.Contains(string(j.OpResult[0]), "incomplete") {
			t.Errorf("death %d: job is %s (%s), log %q", i, j.Status, j.Error, logOf(j))
		}
		if i > 40 {
			t.Fatal("the master dies for ever")
		}
	}
}

// TestAdminChangedMeanwhile: a job does not bring back who was removed while its scripts ran.
func TestAdminChangedMeanwhile(t *testing.T) {
	w := newWorld(t, 2, 1)
	w.finish(w.submit(admin("alice", `"new":true,"recipient":"age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p","ssh":`+keyJSON(t, personalKey(t)))))
	w.scripts = func(c hooks.Call) hooks.Report {
		if c.Phase == rpc.HooksPre {
			if _, err := w.lab.Try(state.KindAdmin, state.AdminChange{Name: "alice"}); err != nil {
				t.Error(err)
			}
		}
		return nil
	}
	j := w.finish(w.submit(admin("alice", `"remove_ssh":["all"],"force":true`)))
	if j.Status != state.JobError || !strings.Contains(j.Error, "changed meanwhile") || w.State().Admin("alice") != nil {
		t.Errorf("job is %s: %s", j.Status, j.Error)
	}
}

// TestCertificateChangedMeanwhile: a change of the permission does not bring back a certificate
// that was revoked while the scripts of the job ran.
func TestCertificateChangedMeanwhile(t *testing.T) {
	w := newWorld(t, 2, 1)
	old := state.RAPIAdminChange{Name: "carol", Permission: cluster.PermissionWrite, Digest: cluster.DigestOf([]byte("stolen")), NotAfter: w.Now().Add(time.Hour).UTC()}
	for _, next := range []state.RAPIAdminChange{{Name: "carol"}, {Name: "carol", Permission: cluster.PermissionWrite, Digest: cluster.DigestOf([]byte("new")), NotAfter: old.NotAfter}} {
		w.do(state.KindRAPIAdmin, old)
		w.scripts = func(c hooks.Call) hooks.Report {
			if c.Phase == rpc.HooksPre {
				if _, err := w.lab.Try(state.KindRAPIAdmin, next); err != nil {
					t.Error(err)
				}
			}
			return nil
		}
		j := w.finish(w.submit(admin("carol", `"certificate":{"permission":"read"}`)))
		if j.Status != state.JobError || !strings.Contains(j.Error, "changed meanwhile") || w.State().RAPI.Admin(old.Digest) != nil {
			t.Errorf("job is %s: %s", j.Status, j.Error)
		}
	}
}
