package sshkeys

import (
	"encoding/base64"
	"testing"

	"rolekey/cluster"
)

func TestForeignLinesAreJudgedByOptions(t *testing.T) {
	const cloudInit = `command="echo 'Please login as the user \"debian\" rather than the user \"root\".';echo;sleep 10;exit 142"`
	_, key, err := Generate(cluster.DefaultSSHKey, "a")
	if err != nil {
		t.Fatal(err)
	}
	id := cluster.NewUUID()
	block := "# BEGIN ROLEKEY " + id.String() + "\n# END ROLEKEY " + id.String() + "\n"
	for options, refuses := range map[string]bool{
		"no-port-forwarding,no-agent-forwarding,no-X11-forwarding," + cloudInit: true,
		`restrict,command="/usr/sbin/nologin"`:                                  true,
		`command="false",RESTRICT`:                                              true,
		cloudInit:                                                               false, // it may forward ports
		"restrict,port-forwarding," + cloudInit:                                 false,
		`restrict,environment="BASH_ENV=/x",` + cloudInit:                       false,
		"restrict":                                    false,
		`restrict,command="rrsync /srv"`:              false,
		`restrict,command="echo no;bash"`:             false,
		`restrict,command="echo $(sh)"`:               false,
		"restrict,command=\"echo `sh`\"":              false,
		`restrict,command="echo \"$(sh)\""`:           false,
		`restrict,command="echo 'a'|sh"`:              false,
		`restrict,command="echo x >/etc/nologin"`:     false,
		`restrict,command="echo \\\"';sh;echo \\\"'"`: false,
		`restrict,command="$SSH_ORIGINAL_COMMAND"`:    false,
	} {
		line := options + " " + key.Type + " " + base64.StdEncoding.EncodeToString(key.Blob) + "\n"
		got := Owner{Cluster: id}.ListForeignKeys([]byte(line+block+line), nil)
		if len(got) != 2 || got[0].Refuses != refuses || !got[0].AboveBlock || got[1].AboveBlock {
			t.Errorf("%s: %+v", options, got)
		}
	}
}
