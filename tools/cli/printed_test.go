package cli

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi"
	"rolekey/tests/harness/hints"
	"rolekey/tests/harness/suite"
	"rolekey/tools/console"
)

var programsByName = map[string]Program{"gnt-cluster": Cluster, "gnt-node": Node, "gnt-job": Job}

// apiUser is a workstation whose profile "api" reaches the remote API with the permission admin. Its
// profile "ssh" has via.
type apiUser struct {
	*workstation
	requests atomic.Int32
}

func newAPIUser(t *testing.T) *apiUser {
	u := &apiUser{workstation: &workstation{machine: granting(t)}}
	identify := func(*http.Request) (rapi.Caller, error) {
		return rapi.Caller{Actor: "admin:alice", Permission: cluster.PermissionAdmin}, nil
	}
	api := rapi.NewRemote(u.b, u.b.Now, identify, func(audit.Event) {})

	server, alice := u.makeCertificate(time.Now()), u.makeCertificate(time.Now())
	url := u.serveTLS(server, func(w http.ResponseWriter, r *http.Request) {
		u.requests.Add(1)
		api.ServeHTTP(w, r)
	})
	cert, key := file(t, string(alice.certPEM)+string(server.certPEM)), file(t, string(alice.keyPEM))
	u.login = []string{"--rapi", url, "--cert", cert, "--key", key}

	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	dir := filepath.Join(os.Getenv("XDG_CONFIG_HOME"), "rolekey")
	u.must(os.Mkdir(dir, 0o700))
	u.must(os.WriteFile(dir+"/api.toml", fmt.Appendf(nil, "url = %q\ncert = %q\nkey = %q\n", url, cert, key), 0o600))
	u.must(os.WriteFile(dir+"/ssh.toml", []byte(`via = "node1.lab.test"`), 0o600))
	return u
}

// placeholder matches the values that the user, or the code at run time, fills in.
var placeholder = regexp.MustCompile(`[A-Z]`)

// prepareCall does what a program does before it runs the command line: it parses the options, selects
// the connection, and refuses what --on-master and --via do not accept.
func (u *apiUser) prepareCall(line string) (*app, error) {
	words := slices.DeleteFunc(strings.Fields(line), func(w string) bool { return w[0] == '<' })
	if words[0] == "rolekey" {
		words = append([]string{"gnt-" + words[1]}, words[2:]...)
	}

	a := &app{}
	a.run.StartRun(u.t.Context(), console.Streams{Out: io.Discard, Err: io.Discard})
	program := programsByName[words[0]](a)
	a.prepareProgram(program)
	cmd, args, err := program.Find(words[1:])
	if err != nil {
		return nil, err
	}

	cmd.InitDefaultHelpFlag()
	err = cmd.Flags().ParseAll(append(args, "--root", u.at.Root), func(f *pflag.Flag, value string) error {
		if err := cmd.Flags().Set(f.Name, value); !placeholder.MatchString(value) {
			return err
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	if err := a.run.CreateClient(); err != nil {
		return nil, err
	}
	return a, a.run.CheckOnMaster(cmd)
}

var (
	clusterCall = regexp.MustCompile(`^(gnt-|rolekey )(cluster|node|job) [a-z][^\n]*$`)
	// noRemedy matches sentences, pipelines, and calls that select a connection themselves.
	noRemedy = regexp.MustCompile(`[,;:.]( |$)|[|&]|--(via|on-master|profile|rapi)( |=|$)`)
)

// listClusterCalls returns every string in the source that is a call of gnt-cluster, gnt-node or gnt-job.
// Any of them may become a remedy, also by way of a variable.
func listClusterCalls(t *testing.T) (calls []hints.Text) {
	texts, err := hints.Texts("../..")
	if err != nil {
		t.Fatal(err)
	}

	fill := strings.NewReplacer("cluster X set", "cluster secret set", "cluster X new", "cluster unlock-key new")
	for _, text := range texts {
		text.Text = fill.Replace(strings.TrimRight(text.Text, " "))
		isKnown := slices.ContainsFunc(calls, func(c hints.Text) bool { return c.Text == text.Text })
		if clusterCall.MatchString(text.Text) && !noRemedy.MatchString(text.Text) && !isKnown {
			calls = append(calls, text)
		}
	}
	if len(calls) < 100 {
		t.Fatalf("found only %d calls", len(calls))
	}
	return calls
}

// TestRemediesAreAcceptedWhereTheyArePrinted renders each call in the source as a cluster remedy for
// every kind of connection. The result must pass the command's parser and its checks of the connection.
func TestRemediesAreAcceptedWhereTheyArePrinted(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	u := newAPIUser(t)
	login := strings.Join(u.login, " ")

	readers := map[string]finding.Reader{
		"the page beside Ganeti": {Route: finding.RouteOverAPI(true, cluster.FailoverByVoters, cluster.GanetiFull)},
	}
	for _, options := range []string{"", "--on-master", "--via node1.lab.test", "--profile ssh", "--profile api", login, login + " --on-master"} {
		a, err := u.prepareCall("gnt-cluster status " + options)
		u.must(err)
		a.run.Root = ""
		readers[options] = a.run.DescribeReader(t.Context())
	}

	for _, call := range listClusterCalls(t) {
		for name, reader := range readers {
			if err := u.checkRemedy(reader, call.Text); err != nil {
				t.Errorf("%s: %q for %q: %v", call.Where, call.Text, name, err)
			}
		}
	}
}

func (u *apiUser) checkRemedy(reader finding.Reader, command string) error {
	step := reader.ListSteps([]finding.Remedy{finding.RunInCluster(command)})[0]
	a, err := u.prepareCall(step.Command)
	if err != nil {
		return fmt.Errorf("%s is refused: %w", step.Command, err)
	}

	need := finding.ParseCommandLine(command).FindNeed()
	needsRoot := need == finding.NeedRoot || need == finding.NeedMasterShell || need == finding.NeedOwnMachine
	isConnected := a.run.Client.IsRemote() || a.run.Client.FollowsMaster()
	isElsewhere := step.Heading != "Run:"

	switch {
	case isElsewhere && isConnected:
		return fmt.Errorf("%s %s has the options of another machine", step.Heading, step.Command)
	case !isElsewhere && !isConnected && len(reader.Options) > 0:
		return fmt.Errorf("%s does not reach the master", step.Command)
	case !isElsewhere && needsRoot && (a.run.Client.IsRemote() || reader.Route.Way == finding.WayAPI):
		return fmt.Errorf("the remote API refuses %s", step.Command)
	case isElsewhere && !needsRoot:
		return fmt.Errorf("%s %s would work here", step.Heading, step.Command)
	case reader.Route.BesideGaneti && !strings.HasPrefix(step.Command, "rolekey "):
		return fmt.Errorf("%s is Ganeti's program", step.Command)
	}
	return nil
}

// sampleArguments has arguments with which a command gets as far as its decisive request. A word that
// begins with $ is a file; see TestTableAgreesWithRemoteAPI.
var sampleArguments = map[string]string{
	"gnt-cluster add-tags":             "a",
	"gnt-cluster admin add":            "bob --ssh-key $KEY",
	"gnt-cluster admin apply":          "$TEAM -y",
	"gnt-cluster admin modify":         "amy --until 2090-01-01",
	"gnt-cluster admin remove":         "amy -y",
	"gnt-cluster admin show":           "amy",
	"gnt-cluster audit access":         "--on 2020-01-01",
	"gnt-cluster backup":               "$NEW",
	"gnt-cluster file remove":          "a -y",
	"gnt-cluster file set":             "a $TEXT",
	"gnt-cluster file show":            "a",
	"gnt-cluster grants allow-restart": "a.service -y",
	"gnt-cluster grants apply":         "$GRANTS -y",
	"gnt-cluster grants confirm":       "node2 -y",
	"gnt-cluster grants fetch":         "a --dir $NEW",
	"gnt-cluster grants renew":         "a -y",
	"gnt-cluster master-failover":      "--to node2",
	"gnt-cluster queue":                "info",
	"gnt-cluster rapi-user add":        "bob --password-file $TEXT",
	"gnt-cluster rapi-user import":     "$USERS",
	"gnt-cluster rapi-user passwd":     "amy --permission read",
	"gnt-cluster rapi-user remove":     "amy -y",
	"gnt-cluster remaining dismiss":    "machine-52473d83d627 -y",
	"gnt-cluster remove-tags":          "a",
	"gnt-cluster rename":               "other.lab.test -y",
	"gnt-cluster renew-crypto":         "--new-rapi-certificate -y",
	"gnt-cluster search-tags":          "a",
	"gnt-cluster secret remove":        "a -y",
	"gnt-cluster secret set":           "a",
	"gnt-cluster suspended confirm":    "person:amy -y",
	"gnt-cluster unlock-key new":       "-y",
	"gnt-job archive":                  "1",
	"gnt-job autoarchive":              "1d",
	"gnt-job cancel":                   "1",
	"gnt-job info":                     "1",
	"gnt-job wait":                     "1",
	"gnt-job watch":                    "1",
	"gnt-node add":                     "node9.lab.test",
	"gnt-node add-tags":                "node2 a",
	"gnt-node demote":                  "node2 -y",
	"gnt-node list-tags":               "node2",
	"gnt-node modify":                  "--offline=yes --auto-promote node2 -y",
	"gnt-node promote":                 "node2 -y",
	"gnt-node remove":                  "node3 -y",
	"gnt-node remove-tags":             "node2 a",
	"gnt-node rename":                  "node2 node8.lab.test -y",
	"gnt-node tokens revoke":           "01234567-89ab-4def-8123-456789abcdef",
}

// notAskedHere lists the commands that make no request, and those that only their job refuses. The fake
// master runs no job, so TestJobsRefuseWhatTheTableSays in tests/e2e tries "gnt-cluster modify".
var notAskedHere = []string{
	"gnt-cluster admin check", "gnt-job list-fields", "gnt-node list-fields",
	"gnt-cluster modify", "gnt-node accept-host-keys",
}

func listCommands(cmd *cobra.Command) (paths []string) {
	for _, c := range cmd.Commands() {
		if !c.Hidden && (!c.HasSubCommands() || c.Flags().Lookup("json") != nil) {
			paths = append(paths, c.CommandPath())
		}
		paths = append(paths, listCommands(c)...)
	}
	return paths
}

// TestTableAgreesWithRemoteAPI runs every command over the remote API, which must refuse exactly the
// commands that need root according to package finding.
func TestTableAgreesWithRemoteAPI(t *testing.T) {
	u := newAPIUser(t)
	const key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"
	files := strings.NewReplacer(
		"$KEY", file(t, key), "$TEXT", file(t, "a good password\n"), "$NEW", filepath.Join(t.TempDir(), "new"),
		"$TEAM", file(t, fmt.Sprintf("[admin.bob]\nssh_keys = [%q]\n", key)), "$GRANTS", file(t, "[authority.a]\n"), "$USERS", file(t, "zoe {cleartext}secretpassword read\n"))
	u.want(Cluster, "rapi-user", "add", "amy", "--password-file", files.Replace("$TEXT"))
	t.Setenv("VISUAL", "")
	t.Setenv("EDITOR", "cp "+files.Replace("$GRANTS"))

	for _, program := range programsByName {
		for _, path := range listCommands(program(&app{})) {
			line := strings.TrimSpace(path + " " + files.Replace(sampleArguments[path]))
			need := finding.ParseCommandLine(line).FindNeed()
			if need == finding.NeedOwnMachine || slices.Contains(notAskedHere, path) {
				continue
			}

			before := u.requests.Load()
			r := u.given("a value", program, append(strings.Fields(line)[1:], u.login...)...)
			isRefused := strings.Contains(r.err, "over the remote API")
			if isRefused == (finding.Route{Way: finding.WayAPI}).Accepts(need) {
				t.Errorf("%s: the table has need %d, but refused is %t:\n%s", line, need, isRefused, r.err)
			} else if !isRefused && u.requests.Load() == before {
				t.Errorf("%s made no request, so it needs sample arguments:\n%s", line, r.err)
			}
		}
	}
}

// TestRefusedTeamFileIsSentToTheMaster: the command that replaces "admin apply" does not use the remote API again.
func TestRefusedTeamFileIsSentToTheMaster(t *testing.T) {
	r := newAPIUser(t).run(Cluster, "admin", "apply", file(t, "["), "--profile", "api")
	if !strings.Contains(r.err, "gnt-cluster admin remove NAME\n") || !strings.Contains(r.err, "as root on the master") {
		t.Errorf("got %s\nwant a command without options for the master", r.err)
	}
}

// TestUnlockSaysWhoCan: a person whose key was added while a node was locked learns whom to ask.
func TestUnlockSaysWhoCan(t *testing.T) {
	dir := withSSH(t)
	_, alice := person(t)
	carol, _ := person(t)
	if err := os.WriteFile(filepath.Join(dir, "node3"), sealTo(t, alice, []byte("a lock key")), 0o600); err != nil {
		t.Fatal(err)
	}

	m := newMachine(t)
	for _, args := range [][]string{{"unlock", "node3", "--identity", carol}, {"unlock", "node3"}} {
		if r := m.run(Cluster, args...); !strings.Contains(r.err, "these can: alice\n") || strings.Contains(r.err, "leave out --identity") {
			t.Errorf("%v: got %s\nwant the people who can unlock the node, and no advice to use OpenPGP", args, r.err)
		}
	}
	m.fail(ExitFailed, "on your workstation: gnt-cluster unlock NODE --identity FILE", Cluster, "unlock", "node3", "--via", "node1")
}
