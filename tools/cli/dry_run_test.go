package cli

import (
	"os"
	"strings"
	"testing"
	"time"

	"rolekey/tools/cli/clitest"
)

func TestDryRunsWithoutAJobChangeNothing(t *testing.T) {
	users, nodes := rapiMaster(t, 1), threeNodes(t)
	locks, _ := lockMaster(t)
	var added map[string]string
	users.wantJSON(&added, Cluster, "rapi-user", "add", "amy", "--json", "--password-file", users.file("pw", "a long password\n"))
	if len(added) != 2 || added["name"] != "amy" || added["permission"] != "read" {
		t.Errorf("rapi-user add --json: %v", added)
	}
	for _, c := range []struct {
		m    *machine
		p    Program
		args string
	}{
		{users, Cluster, "rapi-user remove amy"},
		{nodes, Node, "add node9.lab.test"},
		{nodes, Node, "add --readd node2"},
		{locks, Cluster, "unlock-key new"},
	} {
		before, _ := c.m.b.State()
		r := c.m.script(c.p, strings.Fields(c.args+" --dry-run")...)
		if after, _ := c.m.b.State(); after != before || r.code != ExitOK || r.out != "" || !strings.HasPrefix(r.err, "Dry run: would") {
			t.Errorf("%s: changed: %t, %+v", c.args, after != before, r)
		}
	}
	users.fail(ExitFailed, "there is no user bob", Cluster, "rapi-user", "remove", "bob", "--dry-run")
}

// TestDryRunWithoutAJob: changes that need no job are not made in a dry run either.
func TestDryRunWithoutAJob(t *testing.T) {
	m := peopleMaster(t)
	cert, key := clitest.MakeWebPEM(t, time.Now().Add(time.Hour))
	file := m.file("rapi.pem", string(cert)+string(key))
	m.want(Cluster, "renew-crypto", "--rapi-certificate", file, "--dry-run")
	if s, err := m.b.State(); err != nil || len(s.RAPI.Cert) > 0 {
		t.Errorf("the certificate is installed: %v", err)
	}
	m.b.Fail(nil, os.ErrInvalid)
	if r := m.run(Cluster, "renew-crypto", "--rapi-certificate", file, "--dry-run"); r.code == ExitOK {
		t.Errorf("the master would refuse: %+v", r)
	}
}
