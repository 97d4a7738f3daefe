package faults

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/tests/harness/suite"
)

var (
	nodedFiles = []string{
		"node/identity.json", "node/server.key", "node/server.pem", "node/node.key", "node/node.pem", // differ between nodes
		"node/ca.pem", "node/gossip.key", "map/current.json",
	}
	masterdKeys = []string{"masterd/keyring", "masterd/signing.key", "masterd/candidate.key", "masterd/candidate.pem"}
	// A start needs none of these, but fails if one is damaged.
	optionalFiles = []string{"node/denied.json", "node/evicted.json", "masterd/signing.key.next"}
)

func (w *world) findStateFile(node, name string) string {
	return filepath.Join(w.layout(node).StateDir(), name)
}

// wantStartFaults checks that verify and noded check name exactly these files, and change none.
func (w *world) wantStartFaults(node string, files ...string) *report {
	w.T.Helper()
	readAll := func() (contents []string) {
		for _, name := range files {
			text, _ := os.ReadFile(w.findStateFile(node, name)) // it may be missing
			contents = append(contents, string(text))
		}
		return contents
	}

	before := readAll()
	r, err := w.verify()
	w.Check(err)
	checked := w.WantExit(1, node, "noded", "check").Stdout
	if !slices.Equal(readAll(), before) {
		w.T.Errorf("the checks have changed one of %q", files)
	}

	w.Check(judge(&report{Errors: r.Errors}, []fault{{says: modes(node, files...)}}))
	for _, name := range files {
		if !strings.Contains(checked, name) {
			w.T.Errorf("noded check says %s, want %s", checked, name)
		}
	}
	for _, f := range r.Errors {
		if !strings.HasPrefix(f.Remedy, "do not restart") {
			w.T.Errorf("the remedy is %q, want a warning against a restart first", f.Remedy)
		}
	}
	return r
}

// runRemedies runs each printed command once, in the printed order, and returns them.
func (w *world) runRemedies(r *report) (commands []string) {
	w.T.Helper()
	key, err := age.GenerateX25519Identity()
	w.Check(err)
	values := strings.NewReplacer("FILE", filepath.Join(w.T.TempDir(), "backup"), "KEY", key.Recipient().String())

	for _, f := range r.Findings.SelectCode("ENODEFILECHECK") {
		for _, remedy := range f.Remedies {
			if remedy.Command != "" && !slices.Contains(commands, remedy.Command) {
				commands = append(commands, remedy.Command)
				w.Check(w.command(0, strings.Fields(values.Replace(remedy.Command))...))
				w.WaitUntilIdle()
			}
		}
	}
	return commands
}

// wantRestart checks that nodes are healthy after a restart of their daemons.
func (w *world) wantRestart(nodes ...string) {
	w.T.Helper()
	w.clean()
	w.Check(w.Stop(w.Ctx, nodes...))
	w.Check(w.Start(w.Ctx, nodes...))
	w.clean()
	w.restoreMaster()
}

// TestStartFiles uses the master, since that gives other candidates new keys by itself.
func TestStartFiles(t *testing.T) {
	for name, c := range map[string]struct {
		files []string
		spoil func(path, others string) error
	}{
		"deleted": {slices.Concat(nodedFiles, masterdKeys), func(path, _ string) error { return os.Remove(path) }},
		"damaged": {slices.Concat(nodedFiles, masterdKeys, optionalFiles), func(path, _ string) error { return os.WriteFile(path, []byte("x"), 0o600) }},
		"foreign": {slices.Concat(nodedFiles[:5], masterdKeys), func(path, others string) error { return copyFile(others, path) }},
	} {
		t.Run(name, func(t *testing.T) {
			suite.KeepInCI(t, name == "deleted")
			w := open(t)
			for _, file := range c.files {
				w.Check(c.spoil(w.findStateFile("node1", file), w.findStateFile("node2", file)))
			}

			commands := w.runRemedies(w.wantStartFaults("node1", c.files...))
			if !strings.HasPrefix(commands[0], "gnt-cluster backup") {
				t.Errorf("the remedies are %q, want a backup first", commands)
			}
			w.wantRestart("node1")
		})
	}
}

func TestLostFolders(t *testing.T) {
	suite.Require(t, suite.Systems)
	w := open(t)
	w.Check(os.RemoveAll(w.layout("node4").NodeDir()))
	w.Check(os.RemoveAll(w.layout("node4").MapDir()))

	w.Check(w.command(1, "gnt-cluster", "verify"))
	w.Check(w.command(0, "gnt-cluster", "verify", "--repair"))
	w.wantRestart("node4")
}

func TestLostLog(t *testing.T) {
	for _, node := range []string{"node1", "node3"} {
		t.Run(node, func(t *testing.T) {
			suite.KeepInCI(t, node == "node3")
			w := open(t)
			log := w.layout(node).RaftDB()
			w.Check(copyFile(log, log+".copy"))
			w.Check(os.Rename(log+".copy", log))

			w.runRemedies(w.wantStartFaults(node, "masterd/raft.db"))
			w.wantRestart(node)
		})
	}
}

// TestLostLogsOfAll: nothing is discarded until a new candidate has the state on its disk.
func TestLostLogsOfAll(t *testing.T) {
	suite.Require(t, suite.Systems)
	w := open(t)
	for _, node := range []string{"node1", "node2", "node3"} {
		w.Check(os.Remove(w.layout(node).RaftDB()))
	}

	r, err := w.verify("--repair")
	w.Check(err)
	if commands := w.runRemedies(r); len(commands) != 1 || len(r.Errors) != 3 || strings.Contains(strings.Join(r.Lines, " "), "a job that follows") {
		t.Fatalf("got %q and %q, want three errors, no job, and only a backup", r.Lines, commands)
	}

	w.Check(w.modify("node4", "-C", "yes"))
	w.WaitUntilIdle()
	w.Check(w.command(1, "gnt-cluster", "verify", "--repair")) // the master is left
	w.WaitUntilIdle()
	w.runRemedies(w.wantStartFaults("node1", "masterd/raft.db"))
	w.wantRestart("node1", "node2", "node3", "node4")
}

func TestBrokenConfiguration(t *testing.T) {
	w := open(t)
	at := w.layout("node2")
	restore, err := backup(filepath.Dir(at.NodedConfig()), "noded.toml", "masterd.toml")
	w.Check(err)
	w.Check(appendTo(at.NodedConfig(), "[\n"))
	w.Check(appendTo(at.MasterdConfig(), "[\n"))

	w.wantStartFaults("node2", "noded.toml", "masterd.toml")
	w.Check(restore())
}

func TestCheckAfterFailedStart(t *testing.T) {
	for file, leave := range map[string]string{"server.key": "noded leave", "identity.json": "mv "} {
		t.Run(file, func(t *testing.T) {
			suite.KeepInCI(t, file == "server.key")
			w := open(t)
			w.Check(os.Remove(w.findStateFile("node5", "node/"+file)))
			w.Check(w.restarted("node5", "noded"))

			out := w.WantExit(1, "node5", "noded", "check").Stdout
			_, rest, found := strings.Cut(out, leave)
			if !found || !strings.Contains(out, file) {
				t.Fatalf("noded check says %s, want %s and %s", out, file, leave)
			}

			arguments, _, _ := strings.Cut(rest, "\n")
			w.WantExit(0, "node5", "sh", "-c", leave+arguments)
			token := w.WantExit(0, "node1", "gnt-node", "add", "--readd", full("node5")).Stdout
			joined, err := w.Feed(w.Ctx, "node5", token, "noded", "join", "-")
			w.Check(err)
			w.Check(joined.Want(0))
			w.clean()
		})
	}
}

// TestChangesCauseNoStartFault checks a node without a break while its files are replaced.
func TestChangesCauseNoStartFault(t *testing.T) {
	w := open(t)
	changing, stop := context.WithCancel(w.Ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for changing.Err() == nil {
			r, err := w.Sh(w.Ctx, "node3", "noded", "check")
			if err != nil || !strings.Contains(r.Stdout, "ok: start") {
				t.Errorf("noded check says %s, %v, want ok: start", r.Stdout, err)
				return
			}
		}
	}()
	endChecks := func() {
		stop()
		<-ended
	}
	defer endChecks()

	w.Check(w.command(0, "gnt-cluster", "renew-crypto", "--new-cluster-certificate", "--new-node-certificates", "--new-signing-keys", "--new-gossip-key"))
	w.Check(w.modify("node3", "-C", "no"))
	w.Check(w.modify("node3", "-C", "yes"))

	// Each check writes in folders that noded watches, so the node is not idle while they go on.
	endChecks()
	w.clean()
}
