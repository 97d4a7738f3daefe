package host

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/ganetitest"
)

func serveRequest(t *testing.T, m ganeti.Machine, q request) (answer, error) {
	t.Helper()
	var out bytes.Buffer
	must(t, ServeCall(t.Context(), m, strings.NewReader(showJSON(q)), &out))
	return decodeAnswer("node", ganeti.Result{Stdout: out.String()})
}

func TestServeCallPassesArguments(t *testing.T) {
	c := ganetitest.NewCluster(3, 3)
	c.Rolekey = func(_ *ganetitest.Machine, input []byte, args []string) ganeti.Result {
		return ganeti.Result{Stdout: string(input), Stderr: strings.Join(args, "|"), Code: 3}
	}
	m := c.Machine(c.Config.Master)
	for _, step := range []struct {
		q     request
		holds func(answer) bool
	}{
		{request{Method: inspect}, func(a answer) bool { return a.Facts.Name == m.Name && len(a.Facts.Authorized) == 3 }},
		{request{Method: readConfig}, func(a answer) bool { return showJSON(a.Config) == showJSON(c.Config) }},
		{request{Method: runRolekey, Input: []byte(answerPrefix), Args: []string{"a b", "$c"}}, func(a answer) bool { return a.Result == ganeti.Result{Stdout: answerPrefix, Stderr: "a b|$c", Code: 3} }},
		{request{Method: prepareJoin}, func(answer) bool { return m.Prepared }},
		{request{Method: offerOwnKey, Value: true}, func(answer) bool { return m.OffersOwnKey }},
		{request{Method: install, Mode: cluster.GanetiFull}, func(answer) bool { return m.Facts.Installed == cluster.GanetiFull }},
		{request{Method: pinHostKeys}, func(answer) bool { return m.Pinned }},
		{request{Method: uninstall}, func(answer) bool { return !m.Pinned }},
		{request{Method: retireKeys, Fingerprints: listFingerprints(m.RootKey)}, func(answer) bool { return len(m.Retired) == 1 }},
		{request{Method: proveLogins, With: ganeti.GanetiKeys, To: c.Config.Nodes}, func(a answer) bool { return len(a.Failures) == 1 }},
		{request{Method: ensureKeys, KeyType: "rsa"}, func(a answer) bool { return a.Keys.Root == m.RootKey }},
		{request{Method: restoreKeys, Restoration: ganeti.Restoration{Authorize: []string{m.RootKey}}}, func(answer) bool { return len(m.Authorized) == 3 }},
		{request{Method: setModifySSHSetup}, func(answer) bool { return !c.Config.ModifySSHSetup }},
	} {
		step.q.Protocol = protocol
		if a, err := serveRequest(t, m, step.q); err != nil || !step.holds(a) {
			t.Errorf("%s: %+v, %v", step.q.Method, a, err)
		}
	}
}

func TestServeCallRefuses(t *testing.T) {
	c := ganetitest.NewCluster(1, 1)
	m := c.Machine(c.Config.Master)
	for _, q := range []request{{Protocol: protocol + 1, Method: uninstall}, {Protocol: protocol, Method: "later"}} {
		if _, err := serveRequest(t, m, q); !errors.Is(err, ganeti.ErrNoRolekey) {
			t.Errorf("%+v: %v", q, err)
		}
	}
	if err := ServeCall(t.Context(), m, strings.NewReader(`{"input": secret`), new(bytes.Buffer)); err == nil || len(c.ListCalls()) > 0 {
		t.Errorf("%v, calls %v", err, c.ListCalls())
	}
}

func TestInspectWithoutGaneti(t *testing.T) {
	m := newMachine(t)
	m.write("/var/lib/ganeti/ssconf_master_node", "")
	if a, err := serveRequest(t, m, request{Protocol: protocol, Method: inspect}); err != nil || a.Facts.Name != "" || len(a.Facts.Obstacles) != 1 {
		t.Errorf("%+v, %v", a, err)
	}
}

func TestOutputIsBounded(t *testing.T) {
	_, err := runProgram(t.Context(), "head", "-c", "17M", "/dev/zero")
	expectError(t, err, "more than 16 MiB")
}
