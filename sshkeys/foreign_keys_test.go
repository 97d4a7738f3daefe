package sshkeys

import (
	"encoding/base64"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
)

// TestForeignKeys: every form in which sshd accepts a key is found, with its line, and
// nothing that sshd does not read as one.
func TestForeignKeys(t *testing.T) {
	k := newKey(t)
	key := k.Type + " " + base64.StdEncoding.EncodeToString(k.Blob)
	for text, comment := range map[string]string{
		key:                              "",
		key + " me@home":                 "me@home",
		" \t" + key + "  me, at home \r": "me, at home",
		`from="192.0.2.1",command="echo \"a b\"" ` + key + " me": "me",
		"cert-authority\t" + key:                                 "",
		key + " me\x00you":                                       "me",
		key + " rolekey:" + cluster.NewUUID().String():           "rolekey:",
		"#" + key + " me":                                        "-",
		"# " + key:                                               "-",
		`command="` + key + `"`:                                  "-",
		"ssh-rsa " + strings.Fields(key)[1]:                      "-",
		k.Type:                                                   "-",
		"":                                                       "-",
	} {
		found := Owner{Cluster: cluster.NewUUID()}.ListForeignKeys([]byte("# first\n"+text+"\n"), nil)
		if (len(found) == 1) == (comment == "-") {
			t.Errorf("%q: %d keys", text, len(found))
			continue
		}
		if limits := strings.HasPrefix(text, "from="); limits && !slices.Equal(found[0].Options, []string{"from", "command"}) {
			t.Errorf("%q: options %q", text, found[0].Options)
		}
		if len(found) == 1 && (!found[0].Key.Equal(k) || found[0].Line != 2 || !strings.HasPrefix(found[0].Comment, comment)) {
			t.Errorf("%q: %+v", text, found[0])
		}
	}
}

// TestForeignKeysOwnBlock: the cluster's own lines are not foreign; a line that somebody
// put between its markers, and the block of another cluster, are.
func TestForeignKeysOwnBlock(t *testing.T) {
	id, own, theirs := cluster.NewUUID(), newKey(t), newKey(t)
	list := []Authorized{{Node: cluster.NewUUID(), Keys: []cluster.SSHKey{own}, From: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}}}
	block, err := AuthorizedBlock(id, list, time.Now().Add(time.Hour), Options{})
	if err != nil {
		t.Fatal(err)
	}
	line := theirs.Type + " " + base64.StdEncoding.EncodeToString(theirs.Blob) + " me\n"
	text := strings.Replace(string(block.Bytes()), "# END", line+"# END", 1)
	found := Owner{Cluster: id}.ListForeignKeys([]byte(text), nil)
	if len(found) != 1 || !found[0].Key.Equal(theirs) || found[0].Line != 3 || !found[0].InBlock {
		t.Errorf("%+v", found)
	}
	found = Owner{Cluster: cluster.NewUUID()}.ListForeignKeys([]byte(text), nil)
	if !slices.ContainsFunc(found, func(f ForeignKey) bool { return f.Key.Equal(own) }) {
		t.Errorf("the block of another cluster: %+v", found)
	}
}
