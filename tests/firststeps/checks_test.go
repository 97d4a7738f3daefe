package firststeps

import (
	"encoding/base64"
	"fmt"
	"strings"
)

// check looks whether a command did what the guide says of it.
func (n *newcomer) check(command, out string) {
	n.Helper()
	switch command {
	case "gnt-cluster verify":
		n.want(out, "No errors. 3 nodes answered")
		if strings.Contains(out, "WARNING") {
			n.Errorf("verify warns:\n%s", out)
		}
	case "gnt-cluster backup cluster.backup --recipient alice.pub":
		n.at["admin"].Must(n.T, "ssh -o BatchMode=yes root@node2.example.com true") // by the cluster's line alone
	case "gnt-cluster rapi-user add alice":
		n.opensStatusPage()
	case "gnt-node demote node3":
		n.at["node2"].Must(n.T, "ssh -o BatchMode=yes node3 true")
		n.refused("node3", "ssh -o BatchMode=yes node2 true")
	case "gnt-cluster admin add bob --ssh-key bob.pub":
		n.at["node1"].Must(n.T, asBob)
	case "gnt-cluster admin remove bob":
		n.refused("node1", asBob)
	}
}

// asBob logs in with Bob's key, and with no other.
const asBob = "ssh -F /dev/null -i bob -o BatchMode=yes -o StrictHostKeyChecking=accept-new root@node3.example.com true"

func (n *newcomer) want(out, text string) {
	n.Helper()
	if !strings.Contains(out, text) {
		n.Errorf("the screen does not show %q:\n%s", text, out)
	}
}

func (n *newcomer) refused(where, command string) {
	n.Helper()
	r, err := n.at[where].Run(n.Context(), command)
	if err != nil || r.Code == 0 || !strings.Contains(r.Stderr, "Permission denied") {
		n.Errorf("%s# %s: %+v, %v; want a refusal", where, command, r, err)
	}
}

func (n *newcomer) opensStatusPage() {
	n.Helper()
	login := base64.StdEncoding.EncodeToString([]byte("alice:" + password))
	got := n.at["node1"].Must(n.T, "openssl s_client -quiet -verify_return_error -CAfile /var/lib/rolekey/node/ca.pem -connect node1.example.com:5080",
		fmt.Sprintf("GET /ui/ HTTP/1.0\r\nHost: node1.example.com\r\nAuthorization: Basic %s\r\n\r\n", login))
	n.want(got, "200 OK")
	n.want(got, "<title>Rolekey</title>")
}

// nothingIsLeft checks that the machines are as before, except for the emergency key and
// the recovery key.
func (n *newcomer) nothingIsLeft() {
	n.Helper()
	for _, name := range []string{"node1", "node2", "node3"} {
		m := n.at[name]
		n.at["admin"].Must(n.T, withAskpass+"ssh -i .ssh/emergency root@"+name+".example.com true")
		if got := m.Must(n.T, "grep -v ' emergency$' .ssh/authorized_keys; "+
			"find /etc /usr /var /run/rolekey* -name '*rolekey*' ! -path /var/lib/rolekey 2>/dev/null; find /var/lib/rolekey -type f ! -name 'recovery-*.age' 2>/dev/null || true"); got != "" {
			n.Errorf("%s: there is still\n%s", name, got)
		}
	}
}
