package check

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/noded/sshd"
	"rolekey/noded/sshfiles"
	"rolekey/rpc"
)

// sharingHarm is the part of a warning that explains why two nodes must not share an authorized keys
// file.
const sharingHarm = "if it is shared with another node, that node can write revoked keys back"

// checkSharing warns if another node seems to write to the same authorized keys file as this one, or if
// that file also gives access to other accounts.
func checkSharing(ctx context.Context, m *Machine, r *result) {
	set, err := m.SSH.Server.Current(ctx)
	if err != nil {
		r.addUnchecked(UnknownKeyFiles)
		return
	}

	if !checkPresenceFiles(m, set, r) {
		checkMounts(m, set, r)
	}

	texts, err := sshfiles.Texts(set)
	if err != nil {
		r.addUnchecked("%v", err)
	}

	for i, text := range texts {
		path := set.Reads()[i]
		for _, id := range sshfiles.ListClusters(text) {
			if id == m.Cluster {
				checkAccounts(ctx, m, set, path, r)
			} else {
				r.addFinding(rpc.CheckWarning,
					fmt.Sprintf("%s has keys of cluster %s, of which this machine is no node: they are left over, "+
						"or the file is shared with another node", path, id), removeBlock(path, id))
			}
		}
	}
}

// checkAccounts warns if sshd also uses the file at path, which contains the cluster's keys, for an
// account other than the managed one.
func checkAccounts(ctx context.Context, m *Machine, set *sshd.Settings, path string, r *result) {
	if !set.Told() || m.SSH.Server.Problem() != "" { // sshd's configuration is unknown, which checkSSHD reports
		return
	}

	name, setting, err := m.SSH.Server.FindOtherAccount(ctx, set, path)
	if err != nil {
		r.addUnchecked("%v", err)
	}
	if name == "" {
		return
	}

	text := fmt.Sprintf("the cluster's keys in %s also open other accounts than %s, such as %s, "+
		"whose sessions no removal ends: AuthorizedKeysFile names the file for them", path, set.Account.Name, name)
	if setting != "" {
		text += " (" + setting + ")"
	}
	r.addFinding(rpc.CheckWarning, text,
		giveAdvice(fmt.Sprintf("name the file only in a block \"Match User %s\" at the end of sshd_config",
			set.Account.Name)).addStep(m.restartSSHD()))
}

// checkPresenceFiles reports whether this node shares an authorized keys file with another node. It
// detects sharing by a marker file that the other node has written. It adds a warning only for the
// first shared file.
func checkPresenceFiles(m *Machine, set *sshd.Settings, r *result) (found bool) {
	if !m.isMember() {
		return false
	}

	shared, err := sshfiles.ListSharedFiles(set, m.Cluster, m.Node)
	if err != nil {
		r.addUnchecked("%v", err)
	}
	if len(shared) == 0 {
		return false
	}

	text := fmt.Sprintf("%s is shared with node %s, which writes revoked keys back while it lacks the newest map", shared[0].File, shared[0].Nodes[0])
	r.addFinding(rpc.CheckWarning, text, m.adviseOnSharing(set, shared[0].File))
	return true
}

// checkMounts warns if an authorized keys file is on a mount that other machines may share. It stops at
// the first such file. It checks every key file that sshd reads, even if noded does not write that
// file, because another node could add keys there.
func checkMounts(m *Machine, set *sshd.Settings, r *result) {
	table, err := readMounts(ownMounts)
	if err != nil {
		r.addUnchecked("%v", err)
	}

	for _, path := range set.Reads() {
		if holder := table.findHolder(resolvePath(path)); holder.kind == "tmpfs" && holder.readOnly {
			r.addUnchecked("the sandbox of noded hides %s", holder.point)
			return
		}

		if why := table.explainSharing(resolvePath(path), resolvePath(set.Account.Home), resolvePath(m.Paths.StateDir())); why != "" {
			r.addFinding(rpc.CheckWarning, fmt.Sprintf("%s %s: %s", path, why, sharingHarm), m.adviseOnSharing(set, path))
			return
		}
	}
}

// sharedKinds are the types of file systems that several machines can mount.
var sharedKinds = []string{
	"9p", "afs", "beegfs", "ceph", "cifs", "gfs2", "glusterfs", "gpfs", "lustre", "nfs", "nfs4", "ocfs2", "smb3", "vboxsf", "virtiofs",
	"fuse", "fuse.ceph-fuse", "fuse.glusterfs", "fuse.juicefs", "fuse.mfs", "fuse.rclone", "fuse.s3fs", "fuse.sshfs", "fuse.vmhgfs-fuse",
}

// explainSharing returns the reason why other machines may see the file at path, or "" if there is
// none. The parameters home and state are the account's home directory and the node's state
// directory.
//
// The state directory holds the node's identity, so it is specific to this node. A file from the same
// directory tree is therefore considered unshared too.
func (l mounts) explainSharing(path, home, state string) string {
	chain := l.findChain(path)
	// Ignore bind mounts of a directory onto itself, which systemd's sandbox creates.
	for n := len(chain); n > 1 && chain[n-1].showsSame(chain[n-2], path); n-- {
		chain = chain[:n-1]
	}
	if len(chain) == 0 {
		return ""
	}

	holder := chain[len(chain)-1]
	if slices.ContainsFunc(append(l.findChain(state), chain[0]), func(own mount) bool { return holder.sharesTree(path, own, state) }) {
		return ""
	}

	whole := holder.root == "/" || slices.Contains(holder.options, "subvol="+holder.root)
	switch {
	case slices.Contains(sharedKinds, holder.kind):
		return fmt.Sprintf("is on a file system that machines can share (%s from %s)", holder.kind, holder.source)
	case !isWithin(holder.point, home) && holder.point != filepath.Dir(path) && holder.point != path, whole && holder.point == home:
		return ""
	}
	return fmt.Sprintf("comes from a mount on %s (%s of %s)", holder.point, holder.root, holder.source)
}

// showsSame reports whether path refers to the same file through mount m as through mount o.
func (m mount) showsSame(o mount, path string) bool {
	return m.device == o.device && m.locatePath(path) == o.locatePath(path)
}

// sharesTree reports whether two paths come from the same directory tree. The first path is on mount m,
// and the second on mount o. For example, /a and /b share a tree if they are stored on the same device
// as PREFIX/a and PREFIX/b, with the same PREFIX.
func (m mount) sharesTree(path string, o mount, other string) bool {
	top, ok := strings.CutSuffix(m.locatePath(path), path)
	return ok && m.device == o.device && o.locatePath(other) == top+other
}

// adviseOnSharing returns commands that copy the authorized keys to a local file in /etc/ssh and make
// sshd read only that copy. This works for every kind of mount, and nobody loses access. If the copy is
// already in use, or noded.toml sets the key file, it returns general advice instead.
func (m *Machine) adviseOnSharing(set *sshd.Settings, shared string) remedies {
	own := m.Paths.In("/etc/ssh/" + set.Account.Name + "_authorized_keys")
	if slices.Contains(set.Reads(), own) || m.SSH.NamedKeyFile {
		return giveAdvice("put " + shared + " on a file system of this machine alone")
	}

	mode := "600"
	if set.Account.UID != os.Geteuid() { // sshd reads the root-owned copy with the account's permissions
		mode = "644"
	}
	read := "grep -hs ''"
	for _, path := range set.Reads() {
		read += " " + safetext.QuoteWord(path)
	}

	return runHere(
		"{ "+read+" || true; } >"+safetext.QuoteWord(own), "chmod "+mode+" "+safetext.QuoteWord(own),
		m.setForAccount(set.Account.Name, "AuthorizedKeysFile", own), m.restartSSHD(), restartNoded,
	).addCondition("to have sshd read only a copy")
}

// removeBlock returns a command that deletes the markers and node keys of cluster id from the key file
// at path. It keeps people's keys, because one of them may be the last way to log in as root.
func removeBlock(path string, id cluster.UUID) remedies {
	return runHere(
		fmt.Sprintf(
			`sed -i --follow-symlinks '/# BEGIN ROLEKEY %s/,/# END ROLEKEY %[1]s/{/ROLEKEY %[1]s/d;/ rolekey:[^:]*$/d}' %s`,
			id, safetext.QuoteWord(path))).
		addCondition("to remove all but the keys of people; if the lines come back, the file is shared")
}
