package upgrade

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
)

// A frozen cluster is an archive of what the programs of a release have stored and reported.
// TestFreeze writes the archives, and the tests in frozen_test.go read them.
const (
	frozenFile     = "frozen.tar.gz"              // in testdata/VERSION
	recoveredFile  = "recovered.tar.gz"           // beside it: the same cluster after a recovery and a snapshot
	allLevelsFile  = "testdata/all-levels.tar.gz" // a cluster that has run each release in turn
	frozenBackup   = "backup"                     // made after the last change; decrypted, so that it compresses
	frozenIdentity = "bob.age"                    // decrypts the master's lock key
	frozenMaster   = "master"                     // the files of the master
	frozenRegular  = "regular"                    // the files of node4, a demoted candidate
	frozenReports  = "reports"                    // the output of each reporter, named after its command

	// frozenRoot replaces the folder of a node in the text of its files.
	frozenRoot = "@ROOT@"
)

// TestFreeze writes the frozen cluster of the release that released.sh names. For the latest release
// it also writes allLevelsFile. It does nothing in other runs.
func TestFreeze(t *testing.T) {
	if !writing() {
		return
	}
	forReleases(t, Releases(), func(t *testing.T, r Release) {
		c := prepareLab(t, r, 5)
		c.bringUpWithRecoveryKey()
		c.populate()
		if !r.hasHistory() {
			c.freeze(filepath.Join("testdata", r.Version, frozenFile), c.names(), nil)
			return
		}

		// A recovery discards the log, so each archive has something that the other lacks.
		c.addHistory()
		c.freeze(filepath.Join("testdata", r.Version, frozenFile), c.names(), c.reportHistory)
		c.recoverAlone()
		c.provokeSnapshot()
		c.freeze(filepath.Join("testdata", r.Version, recoveredFile), []string{"node2", "node4"}, c.reportHistory)
	})
	if os.Getenv("ROLEKEY_RELEASED") == findPrevious().Version {
		t.Run("all levels", freezeAllLevels)
	}
}

// freezeAllLevels upgrades a cluster from release to release, with changes at each level.
func freezeAllLevels(t *testing.T) {
	all := Releases()
	c := up(t, all[0], 4)
	c.settleRoles()
	c.hire("alice")
	c.changeRoles()
	for i, r := range all[1:] {
		c.installAll(Programs(t, top(t), r.Version), "node4", "node3", "node2", "node1")
		c.from = r
		c.levelIs(levels[r.Version])
		if i == 0 {
			c.furnish()
		} else {
			c.commit("gnt-cluster", "admin", "remove", "guest", "--yes-do-it")
		}
		c.commit("gnt-cluster", "admin", "add", "guest", "--ssh-key", c.file("guest.pub", []byte(c.newSSHKey())))
		c.changeRoles()
		_ = c.try("gnt-cluster", "verify") // the job is stored whatever it finds
	}
	c.freeze(allLevelsFile, c.names(), nil)
}

// commit runs a change on the master. Access that remains afterwards is no failure.
func (c *lab) commit(args ...string) {
	c.t.Helper()
	c.await(strings.Join(args, " "), func() error { return c.failIfRefused(committed(c.try(args...))) })
}

// changeRoles promotes node4, and demotes it again.
func (c *lab) changeRoles() {
	c.t.Helper()
	c.commit("gnt-node", "modify", "-C", "yes", "node4")
	c.commit("gnt-node", "modify", "-C", "no", "node4")
}

// populate stores each kind of record that the release has in a cluster of five nodes. It removes node5.
func (c *lab) populate() {
	c.t.Helper()
	c.settleRoles()
	c.commit("gnt-node", "modify", "-C", "no", "node5")
	c.hire("alice")
	c.hire("carl")
	c.furnish()
	c.commit("gnt-cluster", "add-tags", "frozen")
	c.commit("gnt-node", "add", "spare.example")
	for _, user := range []string{"deploy", "retired"} {
		c.commit("gnt-cluster", "rapi-user", "add", user, "--permission", "write", "--password-file", c.file("password", []byte("a password of "+user+"\n")))
	}
	if c.hasPeople() {
		c.addPeople("frank")
		c.commit("gnt-cluster", "admin", "add", "erin", "--ssh-key", c.file("erin.pub", []byte(c.newSSHKey()+" erin@desk\n")), "--until", "30d")
		c.commit("gnt-cluster", "admin", "modify", "erin", "--from", "192.0.2.0/24")
	}

	c.changeRoles()
	c.must("stop", "node5")
	c.commit("gnt-node", "modify", "-O", "yes", "node5")
	c.commit("gnt-node", "remove", "node5")
	c.nodes--
	c.failOverTo("node2")

	c.commit("gnt-cluster", "rapi-user", "remove", "retired")
	c.commit("gnt-cluster", "admin", "remove", "carl")
	c.commit("gnt-node", "add-tags", "node4", "db")
	if c.hasPeople() {
		c.commit("gnt-cluster", "admin", "remove", "frank")
		c.store("file", "motd", "welcome\nback\n")
	}
	if c.hasScopes() {
		c.commit("gnt-node", "modify", "--master-capable=no", "node4")
		c.commit("gnt-cluster", "admin", "add", "dana", "--ssh-key", c.file("dana.pub", []byte(c.newSSHKey())), "--on", "tag:db")
		c.await("node4 is fresh", func() error { return c.fresh("node4") })
		c.runOn("node4", 0, "noded", "deny", "erin")
	}
	if levels[c.from.Version] >= 8 {
		c.commit("gnt-cluster", "grants", "renew", "db")
	}
	_ = c.try("gnt-cluster", "verify") // the job is stored whatever it finds
}

// listReporters returns the commands whose output is frozen with a cluster.
func (c *lab) listReporters() []string {
	commands := []string{"gnt-cluster info", "gnt-node list", "gnt-job list", "gnt-cluster admin list", "gnt-cluster rapi-user list", "gnt-node tokens list"}
	if c.hasPeople() {
		commands = append(commands, "gnt-cluster secret list", "gnt-cluster file list")
	}
	return commands
}

// freeze stops the running nodes, and writes the cluster's archive to path. Unless addReports is nil,
// it is called last before the nodes stop.
func (c *lab) freeze(path string, running []string, addReports func(files map[string]frozenEntry)) {
	c.t.Helper()
	c.checkFurniture(running...)
	for _, node := range running {
		c.await(node+" is fresh", func() error { return c.fresh(node) })
	}

	files := map[string]frozenEntry{
		frozenBackup:   {0o600, c.openBackup(c.backUp("frozen.backup"))},
		frozenIdentity: {0o600, []byte(c.person.identity.String())},
	}
	for _, command := range c.listReporters() {
		out := c.runOnMaster(0, append(strings.Fields(command), "--json")...)
		files[filepath.Join(frozenReports, command)] = frozenEntry{0o644, []byte(document.FindString(out))}
	}
	if addReports != nil {
		addReports(files)
	}

	// Stop the master last, so that it cannot hand its role over and make another map.
	master := c.master()
	for _, node := range append(slices.DeleteFunc(running, func(n string) bool { return n == master }), master) {
		c.must("stop", node)
	}
	c.collectFiles(files, frozenMaster, master)
	c.collectFiles(files, frozenRegular, "node4")
	c.check(writeArchive(path, files))
}

// frozenEntry is a file, a folder or a symbolic link in an archive.
type frozenEntry struct {
	mode fs.FileMode
	data []byte // the content of a file, or the target of a link
}

// collectFiles adds the state directory, the audit logs and root's SSH files of a node to files, below folder.
func (c *lab) collectFiles(files map[string]frozenEntry, folder, node string) {
	c.t.Helper()
	root := c.root(node)
	collect := func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}

		var data []byte
		switch {
		case info.Mode().IsRegular():
			data, err = readWithoutFiller(path)
		case !info.IsDir():
			var target string
			target, err = os.Readlink(path)
			data = []byte(target)
		}
		files[folder+strings.TrimPrefix(path, root)] = frozenEntry{info.Mode(), bytes.ReplaceAll(data, []byte(root), []byte(frozenRoot))}
		return err
	}
	audit, err := filepath.Glob(filepath.Join(root, formatAuditFile("*")))
	c.check(err)
	for _, path := range append(audit, filepath.Join(root, "var/lib/rolekey"), filepath.Join(root, "root/.ssh")) {
		c.check(filepath.WalkDir(path, collect))
	}
}

// readWithoutFiller reads a node's file. It replaces bytes that have no meaning and do not compress
// with zeros: the space that noded reserves for grants, and the free pages of raft's database.
func readWithoutFiller(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	switch filepath.Base(path) {
	case "grants.reserve":
		clear(data)
	case "raft.db":
		err = clearFreePages(path, data)
	}
	return data, err
}

// clearFreePages zeroes the free pages in data, which is the content of the database at path.
func clearFreePages(path string, data []byte) error {
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, PreLoadFreelist: true})
	if err != nil {
		return err
	}
	defer db.Close()

	size := db.Info().PageSize
	return db.View(func(tx *bbolt.Tx) error {
		for id := 0; ; id++ {
			page, err := tx.Page(id)
			if page == nil {
				return err
			}
			if page.Type == "free" {
				clear(data[id*size:][:size])
			}
		}
	})
}

// writeArchive writes files to path, without owners and times.
func writeArchive(path string, files map[string]frozenEntry) error {
	var archive bytes.Buffer
	zipped, err := gzip.NewWriterLevel(&archive, gzip.BestCompression)
	if err != nil {
		return err
	}

	w := tar.NewWriter(zipped)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		entry := files[name]
		header := &tar.Header{Name: name, Mode: int64(entry.mode.Perm())}
		switch {
		case entry.mode.IsRegular():
			header.Typeflag, header.Size = tar.TypeReg, int64(len(entry.data))
		case entry.mode.IsDir():
			header.Typeflag = tar.TypeDir
		default:
			header.Typeflag, header.Linkname = tar.TypeSymlink, string(entry.data)
		}
		headerErr := w.WriteHeader(header)
		if _, err := w.Write(entry.data[:header.Size]); headerErr != nil || err != nil {
			return cmp.Or(headerErr, err)
		}
	}
	return errors.Join(w.Close(), zipped.Close(), os.WriteFile(path, archive.Bytes(), 0o644))
}
