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

// privsepUser and privsepDir are constants of sshd.
const (
	privsepUser = "sshd"
	privsepDir  = "/run/sshd"
)

// labUser is the user who started the cluster. This user acts as root on every node.
type labUser struct {
	name     string
	uid, gid int
	home     string // with links resolved, as in sshd
}

// currentUser returns the user, with the name that sshd will use.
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
	u.name = "lab" // mountPrivateFiles adds this account
	return u, nil
}

// resolved resolves links. It returns "" for a home folder that does not exist.
func resolved(dir string) string {
	real, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return ""
	}
	return real
}

// passwdLine returns the line of a uid in passwd(5).
func passwdLine(b []byte, uid string) []string {
	for line := range strings.SplitSeq(string(b), "\n") {
		if f := strings.Split(line, ":"); len(f) == 7 && f[2] == uid {
			return f
		}
	}
	return nil
}

// mountPrivateFiles changes the user's account, only for the processes of this cluster:
//   - The home folder is the cluster's directory. StrictModes checks all folders from
//     authorized_keys up to the home folder, and would refuse a folder that others can
//     write to, such as /tmp. Also, ssh and login shells do not read the user's real files.
//   - The account for sshd's privilege separation exists.
//   - The account is not locked.
//   - An ordinary user is not in the group tty, because a user namespace with one user
//     cannot change a terminal's group to it.
func (u *labUser) mountPrivateFiles(dir string) error {
	// Otherwise these mounts would also appear in the host's namespace.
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

// writeAccountsForSSHD replaces mountPrivateFiles in a cluster without namespaces. It returns the variables
// by which a downloaded sshd reads the cluster's passwd file; see tools/install/fetch-sshd.sh. An installed
// sshd ignores them, and has its account on the machine.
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

// editPasswd returns the passwd file of the cluster.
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

// unlock makes logins by key possible if the password field locks the account.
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
	// Copy only this line, because DIR must not contain the hashes of other users.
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
