package rapi_test

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"software.sslmate.com/src/go-pkcs12"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

const described3 = `# for the databases
[authority.services]
[grant.postgres]
to = ["tag:db", "node:node1"]
certificate = "services"
[grant.token]
to = ["all"]
secret = "token"
`

// newGrantsBench has three nodes; node2 has the tag db.
func newGrantsBench(t *testing.T) *bench {
	t.Helper()
	b := newBench(t, 3)
	b.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), AddTags: []string{"db"}})
	return b
}

func (b *bench) put(g wire.GrantsPut) (plan wire.GrantsPlan) {
	b.t.Helper()
	text, err := json.Marshal(g)
	if err != nil {
		b.t.Fatal(err)
	}
	b.want("PUT", "/2/grants", string(text), &plan)
	return plan
}

func valueBody(text string) string {
	return `{"value":"` + base64.StdEncoding.EncodeToString([]byte(text)) + `"}`
}

func (b *bench) state() *state.State {
	b.t.Helper()
	s, err := b.State()
	if err != nil {
		b.t.Fatal(err)
	}
	return s
}

func TestGrantRenewalIsCommitted(t *testing.T) {
	b := newGrantsBench(t)
	b.put(wire.GrantsPut{Text: described3})
	for _, dry := range []bool{true, false} {
		path, before := "/2/grants/renew", b.state()
		if dry {
			path += "?dry-run=1"
		}
		var plan wire.GrantsPlan
		b.want("POST", path, `{"grant":"postgres"}`, &plan)
		if unchanged := b.state() == before; !plan.Changed || unchanged != dry {
			t.Errorf("%s: the state is unchanged: %t; plan %+v", path, unchanged, plan)
		}
	}
}

func TestGrantsApplySaysWhetherItChanges(t *testing.T) {
	b := newGrantsBench(t)
	for _, text := range []string{described3, described3 + "# no node gets anything else\n"} {
		for i, step := range []struct{ dry, changed bool }{{true, true}, {false, true}, {true, false}, {false, false}} {
			if plan := b.put(wire.GrantsPut{Text: text, DryRun: step.dry}); plan.Changed != step.changed {
				t.Errorf("step %d: %+v, want changed %t", i, plan, step.changed)
			}
		}
	}
}

func TestGrantsApply(t *testing.T) {
	b := newGrantsBench(t)
	before := b.state()
	dry := b.put(wire.GrantsPut{Text: described3, DryRun: true})
	if b.state() != before || dry.Job != 0 {
		t.Fatalf("a dry run changed something: %+v", dry)
	}
	plan := b.put(wire.GrantsPut{Text: described3})
	for i, want := range [][]string{{"postgres", "token"}, {"postgres", "token"}, {"token"}} {
		if !slices.Equal(plan.Nodes[i].Added, want) || !slices.Equal(dry.Nodes[i].Added, want) {
			t.Errorf("node %d: %+v, and in the dry run %+v; want %q", i+1, plan.Nodes[i], dry.Nodes[i], want)
		}
	}
	if op := b.state().Jobs[plan.Job]; op == nil || !strings.Contains(string(op.Ops[0]), "OP_CLUSTER_GRANTS") {
		t.Errorf("job %d: %+v", plan.Job, op)
	}
	if !strings.Contains(strings.Join(dry.Warnings, "\n"), "gnt-cluster secret set token") || len(plan.Warnings) > 0 {
		t.Errorf("warnings: %q, and in the dry run %q", plan.Warnings, dry.Warnings)
	}
	var got wire.Grants
	b.want("GET", "/2/grants", "", &got)
	if got.Text != described3 || len(got.Authorities) != 1 || got.Authorities[0].Name != "services" || got.Authorities[0].NotAfter.Before(b.Now()) {
		t.Errorf("%+v", got)
	}
	if plan := b.put(wire.GrantsPut{Text: described3}); plan.Job == 0 || len(plan.Nodes) > 0 {
		t.Errorf("the same text again: %+v", plan)
	}
	if root := b.state().Grants.Authorities[0].Roots[0].Cert; cluster.DigestOf(root).String() != got.Authorities[0].Fingerprint {
		t.Error("another authority")
	}
	plan = b.put(wire.GrantsPut{Text: "[authority.services]\n"})
	if len(plan.Nodes) != 3 || !slices.Equal(plan.Nodes[0].Removed, []string{"postgres", "token"}) {
		t.Errorf("%+v", plan)
	}
}

// TestGrantsConflict: nobody overwrites a text that he has not seen, and a request that is
// sent again changes nothing twice.
func TestGrantsConflict(t *testing.T) {
	b := newGrantsBench(t)
	b.put(wire.GrantsPut{Text: described3})
	seen := cluster.DigestOf([]byte(described3)).String()
	other := b.put(wire.GrantsPut{Text: described3 + "# more\n", Was: seen})
	text, _ := json.Marshal(wire.GrantsPut{Text: "# mine\n", Was: seen})
	if e := b.refuse("PUT", "/2/grants", string(text), http.StatusConflict); !strings.Contains(e.Message, "changed meanwhile") {
		t.Errorf("%+v", e)
	}
	if b.state().GrantsText() != described3+"# more\n" {
		t.Error("the text was lost")
	}
	text, _ = json.Marshal(wire.GrantsPut{Text: described3 + "# more\n", Was: seen})
	var again wire.GrantsPlan
	got := b.ask("PUT", "/2/grants", string(text), wire.RepeatedHeader, "1")
	if err := json.Unmarshal([]byte(got.text), &again); err != nil || got.status != 200 {
		t.Errorf("sent again: %d %s after %+v", got.status, got.text, other)
	}
}

func TestGrantsWarnings(t *testing.T) {
	b := newGrantsBench(t)
	b.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(3), Flags: &state.FlagPatch{Offline: new(true)}})
	plan := b.put(wire.GrantsPut{DryRun: true, Text: `[grant.a]
to = ["tag:web", "node:nosuch", "node:node3", "node:node1"]
file = "hosts"
`})
	all := strings.Join(plan.Warnings, "\n")
	for _, want := range []string{"grant a: tag:web selects no node", "there is no node nosuch", "node node3.lab.test is offline", "gnt-cluster file set hosts"} {
		if !strings.Contains(all, want) {
			t.Errorf("%q is not in:\n%s", want, all)
		}
	}
	if strings.Contains(all, "node1") || len(plan.Warnings) != 4 {
		t.Errorf("too much:\n%s", all)
	}
}

// TestSecretsStaySecret: no answer, no job and no event of the audit log contains a secret,
// also if the request is wrong.
func TestSecretsStaySecret(t *testing.T) {
	b := newGrantsBench(t)
	b.put(wire.GrantsPut{Text: described3})
	const secret = "7hunter7hunter7"
	encoded := base64.StdEncoding.EncodeToString([]byte(secret))
	var plan wire.GrantsPlan
	b.want("PUT", "/2/grants/values/secret/token", valueBody(secret), &plan)
	if len(plan.Nodes) != 3 || !slices.Equal(plan.Nodes[2].Changed, []string{"token"}) || plan.Job == 0 || len(plan.Warnings) > 0 {
		t.Errorf("%+v", plan)
	}
	version := b.state().Head().Version
	b.want("PUT", "/2/grants/values/secret/token", valueBody(secret), &plan)
	if plan.Job == 0 || b.state().Head().Version != version {
		t.Errorf("the same secret again: %+v", plan)
	}
	seen := ""
	for _, c := range [][3]string{
		{"GET", "/2/grants"},
		{"GET", "/2/grants/values/secret/token"},
		{"GET", "/2/jobs?bulk=1"},
		{"PUT", "/2/grants/values/secret/token", `{"value":777777777}`},
		{"PUT", "/2/grants/values/secret/token", `{"` + secret + `":1}`},
		{"PUT", "/2/grants/values/secret/token", secret},
		{"PUT", "/2/grants/values/secret/token", `{"value":"` + secret + `!"}`},
		{"DELETE", "/2/grants/values/secret/token"},
	} {
		got := b.ask(c[0], c[1], c[2])
		if c[0] != "GET" && got.status < 400 {
			t.Errorf("%v: %d", c, got.status)
		}
		seen += got.text
	}
	for _, part := range []string{secret, encoded, "777777777"} {
		if strings.Contains(seen, part) {
			t.Errorf("%s is in:\n%s", part, seen)
		}
	}
	if !strings.Contains(seen, "in use by these grants: token") {
		t.Errorf("the secret could be removed:\n%s", seen)
	}
}

func TestGrantFiles(t *testing.T) {
	b := newGrantsBench(t)
	var plan wire.GrantsPlan
	b.want("PUT", "/2/grants/values/file/hosts", valueBody("{name}\n"), &plan)
	if plan.Job != 0 {
		t.Errorf("no grant uses it: %+v", plan)
	}
	var got wire.GrantFile
	b.want("GET", "/2/grants/values/file/hosts", "", &got)
	if string(got.Value) != "{name}\n" {
		t.Errorf("%q", got.Value)
	}
	b.want("DELETE", "/2/grants/values/file/hosts?dry-run=1", "", &plan)
	b.want("DELETE", "/2/grants/values/file/hosts", "", &plan)
	b.refuse("DELETE", "/2/grants/values/file/hosts", "", http.StatusNotFound)
	b.refuse("GET", "/2/grants/values/file/hosts", "", http.StatusNotFound)
}

func TestGrantsBadInput(t *testing.T) {
	b := newGrantsBench(t)
	before := b.state()
	for _, c := range []struct {
		path, body string
		status     int
	}{
		{"/2/grants", `{"text":"[grant.a]\nto = 1\n"}`, 422},
		{"/2/grants", `{"text":"[grant.\"../x\"]\nto = [\"all\"]\nsecret = \"a\"\n"}`, 422},
		{"/2/grants", `{"text":"","was":"yesterday"}`, 400},
		{"/2/grants", `{"text":"","more":1}`, 400},
		{"/2/grants", `{"text":"` + strings.Repeat("#", 2<<20) + `"}`, 413},
		{"/2/grants/values/secret/a", `{"value":""}`, 400},
		{"/2/grants/values/secret/a", valueBody(strings.Repeat("a", grants.MaxValue+1)), 413},
		{"/2/grants/values/secret/..", valueBody("a"), 422},
		{"/2/grants/values/secret/a%0ab", valueBody("a"), 422},
		{"/2/grants/values/secret/a%22b", valueBody("a"), 422},
		{"/2/grants/values/secret/" + strings.Repeat("a", 64), valueBody("a"), 422},
		{"/2/grants/values/key/a", valueBody("a"), 404},
	} {
		if got := b.ask("PUT", c.path, c.body); got.status != c.status {
			t.Errorf("%s %.60s: %d, want %d: %s", c.path, c.body, got.status, c.status, got.text)
		}
	}
	b.refuse("POST", "/2/grants/confirm", `{"nodes":["nosuch"]}`, 404)
	if b.state() != before {
		t.Error("something was changed")
	}
}

// TestG10GrantsAreLocal: over the network people read, and change nothing.
func TestG10GrantsAreLocal(t *testing.T) {
	rapi.FastHashes(t)
	r := newRemote(t, 2)
	r.user("amy", "a good password", cluster.PermissionAdmin)
	r.user("ron", "a good password", cluster.PermissionRead)
	for _, c := range [][3]string{
		{"PUT", "/2/grants", `{"text":""}`},
		{"PUT", "/2/grants?dry-run=1", `{"text":"","dry_run":true}`},
		{"PUT", "/2/grants/values/secret/a", valueBody("a")},
		{"PUT", "/2/grants/values/file/a", valueBody("a")},
		{"DELETE", "/2/grants/values/file/a", ""},
		{"POST", "/2/grants/confirm", `{}`},
		{"POST", "/2/grants/renew", `{"grant":"web"}`},
		{"POST", "/2/grants/allow-restart", `{"unit":"etcd"}`},
	} {
		if got := r.call(c[0], c[1], c[2], "amy", "a good password"); got.Code != http.StatusForbidden || !strings.Contains(got.Body.String(), "on the master, as root") {
			t.Errorf("%v: %d %s", c, got.Code, got.Body)
		}
	}
	if got := r.call("GET", "/2/grants", "", "ron", "a good password"); got.Code != http.StatusOK {
		t.Errorf("%d %s", got.Code, got.Body)
	}
}

// TestGrantsConfirm: a node that somebody tagged over the remote API gets more only when root
// agrees.
func TestGrantsConfirm(t *testing.T) {
	b := newGrantsBench(t)
	b.put(wire.GrantsPut{Text: described3})
	s := b.state()
	n := *s.Node(statetest.ID(3))
	n.Tags = []string{"db"}
	sure := grants.FactsOf(n.Name, n.Addresses, n.Flags, nil)
	n.Confirmed = &sure
	s.Nodes[n.UUID] = &n // as a job of the remote API leaves it

	var status wire.GrantsStatus
	b.want("GET", "/2/grants/status?node=node3", "", &status)
	if len(status.Nodes) != 1 || !slices.Equal(status.Nodes[0].Withheld, []string{"postgres"}) || status.Nodes[0].Error == "" {
		t.Errorf("%+v", status)
	}
	var plan wire.GrantsPlan
	for _, body := range []string{`{"nodes":["node3"],"dry_run":true}`, `{}`} {
		b.want("POST", "/2/grants/confirm", body, &plan)
		if len(plan.Nodes) != 1 || !slices.Equal(plan.Nodes[0].Added, []string{"postgres"}) {
			t.Errorf("%s: %+v", body, plan)
		}
	}
	if plan.Job == 0 || b.state().Node(n.UUID).Confirmed != nil {
		t.Errorf("not confirmed: %+v", plan)
	}
	if b.want("POST", "/2/grants/confirm", `{}`, &plan); plan.Job != 0 || len(plan.Nodes) > 0 {
		t.Errorf("nothing to confirm: %+v", plan)
	}
}

// TestAuthoritiesArePublic: clients outside the cluster see without a login what is revoked, and
// that they need a newer list.
func TestAuthoritiesArePublic(t *testing.T) {
	r := newRemote(t, 2)
	r.put(wire.GrantsPut{Text: described3})
	n := r.state().Node(statetest.ID(1))
	r.Do(state.KindGrantIssue, state.GrantIssue{Node: n.UUID, Number: 1, Until: r.Now().Add(time.Hour), List: r.state().GrantsOf(n.UUID).Digest()})
	fetch := func(file string) (*pem.Block, string) {
		t.Helper()
		got := r.call("GET", "/grants/services/"+file, "", "", "")
		block, rest := pem.Decode(got.Body.Bytes())
		if got.Code != http.StatusOK || block == nil || len(rest) > 0 {
			t.Fatalf("%s: %d %s", file, got.Code, got.Body)
		}
		return block, got.Header().Get("ETag")
	}
	root, _ := fetch("ca.pem")
	ca, err := x509.ParseCertificate(root.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	_, first := fetch("crl.pem")
	if _, same := fetch("crl.pem"); same != first {
		t.Error("each request signs a new list")
	}
	plan := r.put(wire.GrantsPut{Text: strings.Replace(described3, ", \"node:node1\"", "", 1)})
	if op := string(r.state().Jobs[plan.Job].Ops[0]); !strings.Contains(op, `"revoked":true`) {
		t.Errorf("the job does not know that it revokes: %s", op)
	}
	block, _ := fetch("crl.pem")
	list, err := x509.ParseRevocationList(block.Bytes)
	if err != nil || list.CheckSignatureFrom(ca) != nil || len(list.RevokedCertificateEntries) != 1 {
		t.Fatalf("%v: %+v", err, list)
	}
	if life := list.NextUpdate.Sub(r.Now()); life < 7*24*time.Hour || life > 8*24*time.Hour {
		t.Errorf("it ends after %s", life)
	}
	if got := r.call("GET", "/grants/services/crl.der", "", "", ""); got.Body.String() != string(block.Bytes) || got.Header().Get("Content-Type") != "application/pkix-crl" {
		t.Errorf("crl.der is not the list of crl.pem: %d %v", got.Code, got.Header())
	}
	store, err := pkcs12.DecodeTrustStore(r.call("GET", "/grants/services/trust.p12", "", "", "").Body.Bytes(), "")
	if err != nil || len(store) != 1 || !store[0].Equal(ca) {
		t.Errorf("trust.p12 has %d certificates: %v", len(store), err)
	}
	if got := r.call("GET", "/grants/nosuch/crl.pem", "", "", ""); got.Code != http.StatusNotFound {
		t.Errorf("%d %s", got.Code, got.Body)
	}
}

func TestGrantsStatus(t *testing.T) {
	b := newGrantsBench(t)
	b.put(wire.GrantsPut{Text: described3})
	s, end := b.state(), b.Now().Add(time.Hour)
	report := func(i int, g ...rpc.GrantReport) rpc.GrantsReport {
		return rpc.GrantsReport{List: s.Roster().Node(statetest.ID(i)).Grants, Trust: s.Roster().Settings().Grants, Grants: g}
	}
	old := report(3, rpc.GrantReport{Name: "token"}, rpc.GrantReport{Name: "gone"})
	old.List = cluster.Digest{1}
	old.Units = []rpc.UnitReport{{Unit: "app.service", Since: end, Problem: "it is masked"}}
	b.Services = map[cluster.NodeID]rpc.GrantsReport{
		statetest.ID(1): report(1, rpc.GrantReport{Name: "postgres", Ends: end, Serial: "4a"}, rpc.GrantReport{Name: "token", Problem: "there is no group app"}),
		statetest.ID(2): report(2, rpc.GrantReport{Name: "postgres", Missing: true}),
		statetest.ID(3): old,
	}
	var got wire.GrantsStatus
	b.want("GET", "/2/grants/status", "", &got)
	var lines []string
	for _, n := range got.Nodes {
		for _, g := range n.Grants {
			lines = append(lines, n.Node[:5]+" "+g.Name+" "+g.Status)
		}
	}
	want := []string{"node1 postgres ok", "node1 token problem", "node2 postgres missing", "node2 token missing", "node3 token outdated", "node3 gone outdated"}
	if !slices.Equal(lines, want) || !got.Nodes[0].Grants[0].Expires.Equal(end) || len(got.Nodes[2].Reloads) != 1 {
		t.Errorf("got %q, want %q: %+v", lines, want, got)
	}
	half := report(1, rpc.GrantReport{Name: "postgres", Problem: "no group"}, rpc.GrantReport{Name: "token"})
	half.List = cluster.Digest{1}
	b.Services[statetest.ID(1)] = half
	if b.want("GET", "/2/grants/status?node=node1", "", &got); got.Nodes[0].Grants[0].Status != wire.GrantProblem || got.Nodes[0].Grants[1].Status != wire.GrantOK {
		t.Errorf("one of two grants has a problem: %+v", got)
	}
	b.Services[statetest.ID(1)] = report(1, rpc.GrantReport{Name: "postgres"}, rpc.GrantReport{Name: "token"})
	for id, r := range b.Services {
		r.Trust = cluster.Digest{1}
		b.Services[id] = r
	}
	if b.want("GET", "/2/grants/status?node=node1", "", &got); got.Nodes[0].Grants[0].Status != wire.GrantOutdated {
		t.Errorf("without the newest revocations: %+v", got)
	}
	b.Do(state.KindGrantIssue, state.GrantIssue{Node: statetest.ID(2), Number: 1, Until: end, List: s.GrantsOf(statetest.ID(2)).Digest()})
	delete(b.Services, statetest.ID(2))
	if b.want("GET", "/2/grants/status?node=node2", "", &got); got.Nodes[0].Error != "it does not answer: connection refused" || got.Nodes[0].Expires == nil || !got.Nodes[0].Expires.Equal(end) {
		t.Errorf("a silent node: %+v", got)
	}
	b.refuse("GET", "/2/grants/status?node=nosuch", "", 404)
	b.Fail(nil, cluster.Errorf(cluster.CodeNotMaster, "another node is the master"))
	b.refuse("GET", "/2/grants/status", "", cluster.CodeNotMaster.HTTPStatus())
}

// TestEmptyGrantsEndHeldTrust: after a recovery that knew no grants, the description is empty, and
// the nodes trust what they did before. To apply an empty one ends that.
func TestEmptyGrantsEndHeldTrust(t *testing.T) {
	b := newGrantsBench(t)
	b.put(wire.GrantsPut{Text: ""})
	b.state().Grants.Held = cluster.Digest{1}
	b.put(wire.GrantsPut{Text: ""})
	if !b.state().Grants.Held.IsZero() {
		t.Error("the nodes trust for ever what they did before the recovery")
	}
}
