package ansible

import (
	"fmt"
	"strings"
	"testing"
)

// removeInSpiteOfFailures lets a step of each kind fail. In each run the team file removes a person,
// takes a key from Bob, and adds Dana.
func (w *world) removeInSpiteOfFailures(t *testing.T) {
	w.write(t, "team.toml", w.formatPerson("alice")+w.formatPerson("bob")+w.formatPerson("dana")+"from = ['node:node1']\n")
	for i, c := range []struct {
		name, args string
		prepare    func(*testing.T)
		output     []string
	}{
		{
			name: "wrong variable on all hosts", args: `--limit 'node2*' -e '{rolekey_tags: [1.10, on]}'` + noInstall,
			output: []string{"rolekey_tags must be a list of strings"},
		},
		{
			name: "first host unreachable, and a wrong type", args: "--limit 'node1*,node3*,node4*'" + noInstall,
			prepare: func(t *testing.T) {
				w.write(t, "host_vars/node1.example.com.yml", "ansible_port: 2222")
				w.write(t, "host_vars/node3.example.com.yml", "rolekey_tags: [app]")
				w.write(t, "host_vars/node4.example.com.yml", "rolekey_master_capable: perhaps")
			},
			output: []string{"Apply team.toml", "Run rolekey node remove-tags -- node3.example.com web"},
		},
		{
			name: "refused tag", args: "--limit 'node3*'" + noInstall,
			prepare: func(t *testing.T) {
				w.admin.Must(t, "rm host_vars/*")
				w.write(t, "host_vars/node3.example.com.yml", "rolekey_tags: ['no blanks']")
			},
			output: []string{"Run rolekey node add-tags", "Apply team.toml"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			leaver, spare := fmt.Sprint("leaver", i), fmt.Sprint("spare", i)
			w.ask(t, fmt.Sprintf("gnt-cluster admin add %s --ssh-key '%s'", leaver, w.makeKey(t, leaver)))
			w.ask(t, fmt.Sprintf("gnt-cluster admin modify bob --add-ssh-key '%s'", w.makeKey(t, spare)))
			if c.prepare != nil {
				c.prepare(t)
			}
			w.runPlaybook(t, "site.yml -e rolekey_fail_on_pending=false "+c.args).wantFailure().wantOutput(c.output...)
			w.wantLogin(t, leaver, "node3", false)
			w.wantLogin(t, spare, "node3", false)
			w.wantLogin(t, "bob", "node3", true)
			if people := w.ask(t, "gnt-cluster admin list --no-headers -o name"); strings.Join(strings.Fields(people), " ") != "alice bob" {
				t.Errorf("the people are %q", people)
			}
		})
	}
	w.wantNodes(t, "node1 true true []", "node2 true true []", "node3 false true []", "node4 true true []")
	w.admin.Must(t, "rm host_vars/*")
}
