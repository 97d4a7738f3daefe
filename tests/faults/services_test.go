package faults

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// served is what the nodes get for their services while a fault needs that.
const served = `
[authority.CA]
[grant.web]
to = ["all"]
certificate = "CA"
use = ["server"]
names = ["{name}"]
[grant.token]
to = ["all"]
secret = "token"
`

// authorities counts the CAs. Each test has its own, because a dormant CA would return with its history.
var authorities int

// grant describes served and more, and waits until the nodes have it. After the test, services
// get nothing.
func (w *world) grant(code int, more string) error {
	if !w.granting {
		authorities++
	}
	text := strings.ReplaceAll(served, "CA", fmt.Sprint("services", authorities))

	if !w.granting {
		w.granting = true
		w.T.Cleanup(func() { w.Check(w.describe(0, "# none\n")) })
		if err := errors.Join(w.describe(0, text), w.secret("token")); err != nil {
			return err
		}
	}
	return w.describe(code, text+more)
}

func (w *world) describe(code int, text string) error {
	path := filepath.Join(w.T.TempDir(), "grants.toml")
	return errors.Join(os.WriteFile(path, []byte(text), 0o644), w.command(code, "gnt-cluster", "grants", "apply", path))
}

// secret gives a secret a value.
func (w *world) secret(name string) error {
	master, err := w.awaitMaster()
	if err != nil {
		return err
	}
	r, err := w.Feed(w.Ctx, master, "s3cret", "gnt-cluster", "secret", "set", name)
	return errors.Join(err, r.Want(0))
}

// meddled is a fault in what a node's services have, made by a command in the folder of the
// grants.
func meddled(name, node, command, text string) fault {
	return fault{
		name: name, node: node, cure: byRepair, says: []say{{code: "ENODEGRANT", node: node, text: text}},
		inject: func(w *world) error {
			if err := w.grant(0, ""); err != nil {
				return err
			}
			cmd := exec.CommandContext(w.Ctx, "sh", "-euc", command)
			cmd.Dir = w.layout(node).GrantsDir()
			return cmd.Run()
		},
	}
}

var ofServices = []fault{
	meddled("a service's certificate was removed", "node4", "rm web/.current/cert.pem", "grant web: its files are not as they should be: cert.pem is missing"),
	meddled("others may read a service's secret", "node5", "chmod 644 token/secret", "grant token: its files are not as they should be: secret has mode 0644"),
	meddled("a service's secret was changed", "node3", "echo mine >token/secret", "grant token: its files are not as they should be: secret was changed"),
	meddled("a service's group cannot enter the directory with its files", "node4", "chmod 700 token", "grant token: its files are not as they should be: the directory has mode 0700"),
	meddled("the directory of a grant is gone", "node5", "rm -r web", "grant web: its files are not as they should be: the files are missing"),
	meddled("files that the node must no longer have were restored", "node2", "cp -a token former", "still has files of grant former"),
	{
		name: "a grant names a group that a node does not have", node: "node5", cure: byRemedy,
		says: []say{{code: "ENODEGRANT", node: "node5", text: "grant mail: cannot be given to group rolekey-nobody"}},
		inject: func(w *world) error {
			return w.grant(3, "[grant.mail]\nto = [\"node:"+full("node5")+"\"]\nsecret = \"token\"\ngroup = \"rolekey-nobody\"\n")
		},
		remedy: func(w *world, _ finding) error { return w.grant(0, "") }, // "or name another group"
	},
	{
		name: "a secret has no value", cure: byRemedy,
		says: []say{{code: "ECLUSTERGRANT", text: "secret late has no value, so these grants give nothing: late"}},
		inject: func(w *world) error {
			return w.grant(0, "[grant.late]\nto = [\"node:"+full("node4")+"\"]\nsecret = \"late\"\n")
		},
		remedy: func(w *world, _ finding) error {
			return errors.Join(w.secret("late"), w.grant(0, ""), w.command(0, "gnt-cluster", "secret", "remove", "late"))
		},
	},
	{
		name: "a service is not reloaded", node: "node4", cure: byRemedy,
		says: []say{{code: "ENODEGRANT", node: "node4", text: "unit web.service is not reloaded since"}},
		inject: func(w *world) error {
			return errors.Join(w.systemctl("node4", "exit 1"), w.grant(3, "[grant.reloaded]\nto = [\"node:"+full("node4")+"\"]\nsecret = \"token\"\nreload = \"web.service\"\n"))
		},
		remedy: func(w *world, _ finding) error { return w.systemctl("node4", "") },
	},
}

// systemctl gives a node a systemctl, which it lacks as a node of a development cluster.
func (w *world) systemctl(node, does string) error {
	at := w.layout(node)
	program := at.In("/usr/bin/systemctl")
	return errors.Join(os.MkdirAll(at.In("/run/systemd/system"), 0o755), os.MkdirAll(filepath.Dir(program), 0o755), os.WriteFile(program, []byte("#!/bin/sh\n"+does+"\n"), 0o755))
}

// TestGrantsLeaveNothing: after the last grant is removed, no node has files for services.
func TestGrantsLeaveNothing(t *testing.T) {
	w := open(t)
	w.Check(w.grant(0, ""))
	w.clean()
	w.Check(w.describe(0, "# none\n"))
	w.clean()
	for _, node := range []string{"node1", "node4"} {
		if list, err := os.ReadDir(w.layout(node).GrantsDir()); err != nil || len(list) > 0 {
			t.Errorf("%s has %d files: %v", node, len(list), err)
		}
	}
}
