package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
)

// bobsLogin is a line of an audit log. Its address has characters that would control a terminal.
const bobsLogin = `{"time":"2020-03-01T09:41:00Z","node":"node2.lab.test","daemon":"noded","act":"ssh_login","outcome":"ok",` +
	`"person":"bob","remote":"x\u001b[2J\n` + "\u202e\u009b" + `","op":"publickey","after":{"key":"SHA256:b"},"request_id":"5f0c9d1be7a24c63","new":1}`

// newAuditMachine returns a member of a cluster whose own log has bobsLogin. search answers the requests
// for the audit logs; if it is nil, masterd does not run.
func newAuditMachine(t *testing.T, search http.HandlerFunc) *machine {
	m := newMachine(t)
	m.serveNoded(rpc.LocalStatusReply{State: "member", Name: "node2.lab.test", Role: "master-candidate", Master: "node1.lab.test"})
	if err := os.MkdirAll(m.at.LogDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(m.at.NodedAudit(), []byte(bobsLogin+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if search == nil {
		return m
	}

	mux := http.NewServeMux()
	mux.Handle("/2/audit/", search)
	mux.Handle("/2/nodes", answerWith("[]"))
	mux.Handle("/2/info", answerWith(`{"rolekey":{"feature_level":14}}`))
	rapitest.ServeUnix(t, m.at.MasterdSock(), mux)
	return m
}

func answerWith(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }
}

func refuseWith(code cluster.Code) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(code.HTTPStatus())
		_ = json.NewEncoder(w).Encode(wire.Error{Code: code.HTTPStatus(), Reason: code, Message: "refused with " + string(code)})
	}
}

func TestAuditPrintsEvents(t *testing.T) {
	m := newAuditMachine(t, func(w http.ResponseWriter, r *http.Request) {
		const want = "event=ssh_login&event=deny&limit=5&node=a&node=b&person=bob&since=168h0m0s&until=0s"
		if r.URL.RawQuery != want {
			t.Errorf("the query is %s, want %s", r.URL.RawQuery, want)
		}
		fmt.Fprint(w, `{"events":[`+bobsLogin+`],"findings":[]}`)
	})
	args := strings.Fields("audit --since 7d --event ssh_login,deny --node a --node b --person bob --limit 5")

	const want = `Time                      Node           Who Request          What
2020-03-01 10:41:00 +0100 node2.lab.test bob 5f0c9d1be7a24c63 logged in over SSH from x\u001b[2J\n\u202e\u009b with SHA256:b
`
	if r := m.script(Cluster, append(args, "-o", "+request")...); r != (result{ExitOK, want, ""}) {
		t.Errorf("got %+v, want:\n%s", r, want)
	}

	out := m.want(Cluster, append(args, "--json")...)
	var got struct {
		Events []struct {
			Remote string
			New    int
		}
		Findings finding.List
	}
	err := json.Unmarshal([]byte(out), &got)
	if err != nil || len(got.Events) != 1 || got.Events[0].New != 1 || got.Events[0].Remote != "x\x1b[2J\n\u202e\u009b" || got.Findings == nil {
		t.Errorf("the JSON is not the log's own object: %v\n%s", err, out)
	}
	if strings.ContainsAny(out, "\x1b\u202e\u009b") {
		t.Errorf("the JSON can control a terminal: %q", out)
	}
}

func TestAuditExitsByFindings(t *testing.T) {
	for advisory, want := range map[bool]int{true: ExitOK, false: ExitPending} {
		m := newAuditMachine(t, answerWith(fmt.Sprintf(`{"findings":[{"code":"c","severity":"unknown","text":"not seen","advisory":%t}]}`, advisory)))
		for _, command := range []string{"audit", "audit --json", "audit access --on 2020-03-01", "audit access --on 2020-03-01 --json"} {
			r := m.script(Cluster, strings.Fields(command)...)
			if r.code != want || !strings.Contains(r.err, "not seen") || strings.Contains(r.out, "null") {
				t.Errorf("%s, advisory %t: %+v", command, advisory, r)
			}
		}
	}
}

// TestAuditWorksWithOlderMaster checks that the command sends only what a master of release 0.10.0 accepts.
func TestAuditWorksWithOlderMaster(t *testing.T) {
	m := newAuditMachine(t, func(w http.ResponseWriter, r *http.Request) {
		for name, values := range r.URL.Query() {
			_, errDay := time.Parse(time.DateOnly, values[0])
			_, errTime := time.Parse(time.RFC3339, values[0])
			_, errAge := time.ParseDuration(values[0])
			isBadTime := (name == "since" || name == "until") && errTime != nil && errAge != nil
			if name == "about" || isBadTime || (name == "on" && errDay != nil) || strings.Contains(values[0], ",") {
				refuseWith(cluster.CodeBadFormat)(w, r)
				return
			}
		}
		fmt.Fprint(w, "{}")
	})

	m.want(Cluster, "audit", "--since", "yesterday", "--until", "today", "--node", "a,b", "--event", "deny,evict")
	m.want(Cluster, "audit", "--since", "2 hours ago", "--until", "now")
	m.want(Cluster, "audit", "access", "--on", "yesterday")
	m.want(Cluster, "audit", "access", "--on", "20200301")
	m.fail(ExitFailed, "--about needs Rolekey 0.11.0", Cluster, "audit", "--about", "node2")
}

func TestAuditSuggestsAbout(t *testing.T) {
	m := newAuditMachine(t, answerWith("{}"))
	for args, want := range map[string]bool{"audit --node node4": true, "audit": false, "audit --node node1 --about node4": false} {
		if r := m.run(Cluster, strings.Fields(args)...); strings.Contains(r.err, "use --about") != want {
			t.Errorf("%s: got %+v, want the suggestion: %v", args, r, want)
		}
	}
}

func TestAuditAboutReadsOwnLogs(t *testing.T) {
	m := newAuditMachine(t, nil)
	for node, want := range map[string]bool{"NODE2": true, "node2.lab.test.": true, "node3": false} {
		if r := m.script(Cluster, "audit", "--since", "2020-03-01", "--about", node); strings.Contains(r.out, "bob logged in") != want {
			t.Errorf("%s: got %+v, want the login: %v", node, r, want)
		}
	}
}

func TestAuditFoldsRefusalsUnlessAskedForThem(t *testing.T) {
	const refusal = `{"time":"2020-03-01T09:41:00Z","node":"n","daemon":"noded","act":"rpc_refused","outcome":"refused","code":"forbidden"}`
	m := newAuditMachine(t, answerWith(`{"events":[`+refusal+","+refusal+`]}`))
	for args, want := range map[string]int{"audit": 1, "audit --event deny,rpc_refused": 2, "audit --json": 2} {
		if r := m.script(Cluster, strings.Fields(args)...); strings.Count(r.out, "forbidden") != want {
			t.Errorf("%s: got %+v, want %d refusals", args, r, want)
		}
	}
}

func TestAuditShowsGapsBesideAnEmptyAnswer(t *testing.T) {
	gaps := finding.List{
		{Code: finding.AuditGap, Severity: finding.Unknown, Advisory: true, Text: "logins were not seen"},
		{Code: finding.AuditGap, Severity: finding.OK, Advisory: true, Text: "refusals were left out"},
	}
	for i := range 5 {
		gaps[0].Subjects = append(gaps[0].Subjects, finding.AboutNode(fmt.Sprint("n", i), fmt.Sprint("period ", i))...)
	}
	answer, _ := json.Marshal(wire.AuditEvents{Findings: gaps})
	m := newAuditMachine(t, answerWith(string(answer)))

	asJSON := m.script(Cluster, "audit", "--json")
	for _, r := range []result{m.run(Cluster, "audit"), m.script(Cluster, "audit"), asJSON} {
		if r.code != ExitOK || strings.Count(r.err, "n4: period 4") != 1 || strings.Count(r.err, "refusals were left out") != 1 {
			t.Errorf("got %+v, want each gap once on standard error", r)
		}
	}
	if strings.Count(asJSON.out, `"audit-gap"`) != 2 {
		t.Errorf("the JSON lacks a gap:\n%s", asJSON.out)
	}
}

func TestAuditExplainsMistakes(t *testing.T) {
	m := newAuditMachine(t, refuseWith(cluster.CodeNotFound))
	for args, says := range map[string]string{
		"--event logins":           "did you mean logins_unseen or ssh_login?",
		"--event ssh-login":        "did you mean ssh_login?",
		"--event=":                 "empty value",
		"--person=":                "empty value",
		"--person a --person b":    "more than once",
		"--limit 0":                "from 1 to 10000",
		"--limit 10001":            "from 1 to 10000",
		"--since tomorrow":         "such as 12h or 7d",
		"--until +1h":              "takes no sign",
		"--about=":                 "empty value",
		"--about a --about b":      "more than once",
		"--about a,b":              "the name of a node",
		"--since 1d --until 2d":    "--since must be earlier",
		"--json -o time":           "does not work with -o",
		"--node node9":             "refused with not_found",
		"access":                   "--on DATE",
		"access --on 1.3.2020":     `--on "1.3.2020": want a day`,
		"--request 5f0c --since 1": "such as 12h or 7d",
	} {
		m.fail(ExitFailed, says, Cluster, strings.Fields("audit "+args)...)
	}
}

func TestAuditReadsOwnLogsWithoutMaster(t *testing.T) {
	day := strings.Fields("audit --since 2020-03-01 --until 2020-03-01")
	for name, search := range map[string]http.HandlerFunc{
		"masterd is down": nil,
		"no quorum":       refuseWith(cluster.CodeNoQuorum),
		"not the master":  refuseWith(cluster.CodeNotMaster),
		"no cluster":      refuseWith(cluster.CodeNoMap),
		"locked":          refuseWith(cluster.CodeLocked),
	} {
		m := newAuditMachine(t, search)
		r := m.script(Cluster, append(day, "--node", "node2")...)
		if r.code != ExitPending || !strings.Contains(r.out, "bob logged in") || !strings.Contains(r.err, "only this machine's logs") {
			t.Errorf("%s: %+v", name, r)
		}
		if r := m.script(Cluster, "audit", "access", "--on", "2020-03-01", "--json"); r.code != ExitPending || !strings.Contains(r.out, `"audit-local"`) {
			t.Errorf("%s: access: %+v", name, r)
		}
	}
}

func TestAuditDoesNotSubstituteOwnLogs(t *testing.T) {
	day := strings.Fields("audit --since 2020-03-01 --until 2020-03-01")
	newAuditMachine(t, refuseWith(cluster.CodeForbidden)).fail(ExitFailed, "forbidden", Cluster, day...)

	m := newAuditMachine(t, refuseWith(cluster.CodeNoQuorum))
	m.fail(ExitNoQuorum, "no_quorum", Cluster, append(day, "--node", "node3")...)
	m.fail(ExitFailed, "has not begun", Cluster, "audit", "access", "--on", "2999-03-01")

	t.Setenv("PATH", t.TempDir()) // without ssh, no master can be reached
	for _, option := range []string{"--via=node1.invalid", "--on-master"} {
		if r := m.script(Cluster, append(day, option)...); r.code == ExitOK || r.code == ExitPending || r.out != "" {
			t.Errorf("%s: %+v", option, r)
		}
	}

	// A workstation has no logs, and needs the hint on --via.
	newMachine(t).fail(ExitNoCluster, "--via HOST", Cluster, day...)
}

func TestAuditStopsWhenInterrupted(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	m := newAuditMachine(t, func(_ http.ResponseWriter, r *http.Request) {
		interrupt()
		<-r.Context().Done()
	})

	var out, errs strings.Builder
	if code := Run(ctx, Cluster, []string{"audit", "--root", m.at.Root}, &out, &errs); code != ExitFailed || out.Len() > 0 || errs.String() != "Aborted.\n" {
		t.Errorf("exit code %d:\n%s%s", code, &out, &errs)
	}
}

func TestAuditCompletes(t *testing.T) {
	m := master(t, 2)
	for args, want := range map[string]string{"--event": "ssh_login\n", "--node": "node2", "--about": "node2", "access --node": "node2"} {
		if out := m.want(Cluster, append(strings.Fields("__complete audit "+args), "")...); !strings.Contains(out, want) {
			t.Errorf("%s: no %q in:\n%s", args, want, out)
		}
	}
}
