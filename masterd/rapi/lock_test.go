package rapi_test

import (
	"net/http"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// TestG9AutolockNeedsAProof: nobody locks the candidates who cannot unlock them.
func TestG9AutolockNeedsAProof(t *testing.T) {
	b := newBench(t, 3)
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	for name, key := range map[string]string{"alice": id.Recipient().String(), "bob": "age1bob"} {
		b.Do(state.KindAdmin, state.AdminChange{Name: name, Set: &state.Admin{Name: name, Recipient: key}})
	}
	code := func() string {
		t.Helper()
		var p wire.LockProof
		b.want("POST", "/2/lock/proof", "", &p)
		if len(p.Messages) != 2 || p.Messages[0].Name != "alice" || p.Messages[1].Problem == "" || p.Messages[1].Sealed != "" {
			t.Fatalf("messages %+v", p.Messages)
		}
		plain, err := recipients.Open([]byte(p.Messages[0].Sealed), id)
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(plain))
	}
	old := code()
	for _, body := range []string{`{"on":true}`, `{"on":true,"proof":"aaaa-aaaa-aaaa-aaaa"}`, `{}`, `{"on":true,"shared":"age1"}`, `{"shared":"age1"}`} {
		if got := b.ask("PUT", "/2/lock", body); got.status != http.StatusBadRequest && got.status != http.StatusConflict {
			t.Errorf("%s: %d %s", body, got.status, got.text)
		}
	}
	b.Do(state.KindAdmin, state.AdminChange{Name: "bob"})
	if e := b.refuse("PUT", "/2/lock", `{"on":true,"proof":"`+old+`"}`, http.StatusConflict); !strings.Contains(e.Message, "proves no recipient key") {
		t.Errorf("after the list has changed: %+v", e)
	}
	b.Do(state.KindAdmin, state.AdminChange{Name: "bob", Set: &state.Admin{Name: "bob", Recipient: "age1bob"}})
	var job int64
	b.want("PUT", "/2/lock", `{"on":true,"proof":" `+strings.ToUpper(code())+`"}`, &job)
	b.want("PUT", "/2/lock", `{"on":false}`, &job)
	b.want("PUT", "/2/lock", `{"shared":"`+id.Recipient().String()+`"}`, &job)
	if s, _ := b.State(); !strings.Contains(string(s.Jobs[job].Ops[0]), `"shared":"age1`) || s.Jobs[job].Summary[0] != "CLUSTER_LOCK(unlock key)" {
		t.Errorf("job %s", s.Jobs[job].Ops[0])
	}
}

// TestG10LocksAreLocal: no right over the network changes who can read the disks.
func TestG10LocksAreLocal(t *testing.T) {
	rapi.FastHashes(t)
	r := newRemote(t, 2)
	r.user("amy", "a good password", cluster.PermissionAdmin)
	for _, c := range [][3]string{{"PUT", "/2/lock", `{"on":false}`}, {"POST", "/2/lock/proof", ""}} {
		got := r.call(c[0], c[1], c[2], "amy", "a good password")
		if got.Code != http.StatusForbidden || !strings.Contains(got.Body.String(), "gnt-cluster modify --autolock") {
			t.Errorf("%v: %d %s", c, got.Code, got.Body)
		}
	}
}
