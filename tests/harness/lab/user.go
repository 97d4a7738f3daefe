package lab

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// privsepUser and privsepDir are the account and the directory that sshd is built to use for privilege
// separation.
const (
	privsepUser = "sshd"
	privsepDir  = "/run/sshd"
)

// labUser is the user who started the cluster. This user acts as root on every node.
type labUser struct {
	name     string
	uid, gid int
	home     string // home directory, with symlinks resolved as sshd does
}

// currentUser returns the user who runs this process, with the login name under which sshd will know
// that user.
func currentUser() (*labUser, error) {
	u := &labUser{uid: os.Getuid(), gid: os.Getgid()}
	if b, err := os.ReadFile("/etc/passwd"); err == nil {
		if f := passwdLine(b, itoa(u.uid)); f != nil {
			u.name, u.home = f[0], resolved(f[5])
			return u, nil
		}
	}

	if cur, err := user.LookupId(itoa(u.uid)); err == nil {
		u.name, u.home = cur.Username, resolved(cur.HomeDir)
		return u, nil
	}

	u.name = "lab" // the uid has no account, so mountPrivateFiles adds one with this name
	return u, nil
}

// resolved returns dir with symlinks resolved, or "" if that fails, as for a home directory that does
// not exist.
func resolved(dir string) string {
	real, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return ""
	}
	return real
}

// passwdLine returns the fields of the entry for uid in b, the content of a passwd file, or nil if
// there is none.
func passwdLine(b []byte, uid string) []string {
	for line := range strings.SplitSeq(string(b), "\n") {
		if f := strings.Split(line, ":"); len(f) == 7 && f[2] == uid {
			return f
		}
	}
	return nil
}

// mountPrivateFiles mounts edited copies of the account files in /etc. Only the processes of this
// cluster see them. In these copies:
//   - The user's home is the cluster's directory. sshd's StrictModes checks all directories from
//     authorized_keys up to the home directory, and would reject one that others can write to, such
//     as /tmp. The change also keeps ssh and login shells from reading the user's real files.
//   - The account for sshd's privilege separation exists.
//   - If the user is root, the account is not locked.
//   - For any other user, the group tty does not exist. In a user namespace that maps only one user,
//     a process cannot assign a terminal to that group.
func (u *labUser) mountPrivateFiles(dir string) error {
	// Make all mounts private, so that the following mounts do not propagate to the host's namespace.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}

	passwd, err := os.ReadFile("/etc/passwd")
	if err != nil {
		return fmt.Errorf("read passwd: %w", err)
	}
	if err := bindFile(dir, "/etc/passwd", u.editPasswd(passwd, dir)); err != nil {
		return err
	}

	if u.uid != 0 {
		return u.hideGroupTTY(dir)
	}
	return u.unlock(dir)
}

// writeAccountsForSSHD writes an edited passwd file for a cluster without namespaces, which cannot use
// mountPrivateFiles. It returns the nss_wrapper environment variables that make a downloaded sshd read
// that file; see tools/install/fetch-sshd.sh. An installed sshd ignores these variables. That is
// harmless, because the account that it needs already exists on the host.
func (u *labUser) writeAccountsForSSHD(dir string) (env []string, err error) {
	passwd, err := os.ReadFile("/etc/passwd")
	if err != nil {
		return nil, fmt.Errorf("read passwd: %w", err)
	}
	own := filepath.Join(privateDir(dir), "passwd")
	if err := os.WriteFile(own, u.editPasswd(passwd, dir), 0o644); err != nil {
		return nil, fmt.Errorf("write private copy of passwd: %w", err)
	}
	return []string{"NSS_WRAPPER_PASSWD=" + own, "NSS_WRAPPER_GROUP=/etc/group"}, nil
}

// editPasswd returns a copy of the given passwd file, with u's home directory set to the argument home
// and u's shell set to /bin/sh. It adds entries for u and for sshd's privilege separation if they are
// missing.
func (u *labUser) editPasswd(in []byte, home string) []byte {
	var out [][]string
	used := map[string]bool{}
	found, privsep := false, false
	for line := range strings.SplitSeq(strings.TrimSuffix(string(in), "\n"), "\n") {
		f := strings.Split(line, ":")
		if len(f) == 7 {
			used[f[2]] = true
			privsep = privsep || f[0] == privsepUser
			if f[0] == u.name && f[2] == itoa(u.uid) {
				f[5], f[6], found = home, "/bin/sh", true
			}
		}
		out = append(out, f)
	}

	if !found {
		out = append(out, []string{u.name, "x", itoa(u.uid), itoa(u.gid), "", home, "/bin/sh"})
	}
	if !privsep {
		out = append(out, []string{privsepUser, "x", freeUID(used), "65534", "", privsepDir, "/usr/sbin/nologin"})
	}

	var b bytes.Buffer
	for _, f := range out {
		b.WriteString(strings.Join(f, ":") + "\n")
	}
	return b.Bytes()
}

// freeUID returns an unused system uid.
func freeUID(used map[string]bool) string {
	for uid := 999; uid > 100; uid-- {
		if !used[itoa(uid)] {
			return itoa(uid)
		}
	}
	return "65533"
}

func (u *labUser) hideGroupTTY(dir string) error {
	group, err := os.ReadFile("/etc/group")
	if err != nil {
		return fmt.Errorf("read group: %w", err)
	}
	lines := strings.SplitAfter(string(group), "\n")
	lines = slices.DeleteFunc(lines, func(l string) bool { return strings.HasPrefix(l, "tty:") })
	return bindFile(dir, "/etc/group", []byte(strings.Join(lines, "")))
}

// unlock mounts a private /etc/shadow if u's account is locked, so that sshd allows logins by key.
func (u *labUser) unlock(dir string) error {
	shadow, err := os.ReadFile("/etc/shadow")
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read shadow: %w", err)
	}

	locked := u.name + ":!"
	lines := strings.SplitAfter(string(shadow), "\n")
	i := slices.IndexFunc(lines, func(l string) bool { return strings.HasPrefix(l, locked) })
	if i < 0 {
		return nil
	}

	// Copy only this user's line, because the cluster's directory must not contain other users'
	// password hashes.
	f := strings.SplitN(lines[i], ":", 3)
	return bindFile(dir, "/etc/shadow", []byte(f[0]+":*:"+f[2]))
}

// preparePrivsep creates the empty directory that an sshd needs if it runs as root.
func (u *labUser) preparePrivsep() error {
	if u.uid != 0 {
		return nil
	}
	if err := os.MkdirAll(privsepDir, 0o755); err != nil {
		return fmt.Errorf("create sshd's privilege separation directory: %w", err)
	}
	return nil
}
