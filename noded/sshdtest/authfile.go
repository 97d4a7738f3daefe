package sshdtest

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"
)

// maxWritePause is less than the time after its creation from which noded takes a change of an
// authentication file for a forgery.
const maxWritePause = 30 * time.Millisecond

// LoginUnpaused is Login for tests in which noded must believe the authentication file. It returns
// when sshd has written that. If the machine has paused sshd between creating and writing the
// file, it looks forged. Then LoginUnpaused replaces the connection.
func (d *Server) LoginUnpaused(from, key string) (c *Client) {
	d.t.Helper()
	soon.UntilTrue(d.t, "a login without a pause of sshd", func() bool {
		earlier := d.listAuthFiles(key)
		c = d.Login(from, key)
		c.Alive() // sshd answers only after it has written the file
		for _, path := range d.listAuthFiles(key) {
			if !slices.Contains(earlier, path) && measureWritePause(path) > maxWritePause {
				_ = c.Close()
				soon.UntilTrue(d.t, "the removal of "+path, func() bool { return !slices.Contains(d.listAuthFiles(key), path) })
				return false
			}
		}
		return true
	})
	return c
}

// listAuthFiles returns the files that may be of logins with a key. Only root's sshd has a /tmp
// of its own, and asks for passwords.
func (d *Server) listAuthFiles(key string) []string {
	if os.Geteuid() == 0 {
		paths, _ := filepath.Glob(filepath.Join(d.Dir, "tmp", "sshauth.*")) // the pattern is valid
		return paths
	}
	paths, _ := filepath.Glob("/tmp/sshauth.*")
	return slices.DeleteFunc(paths, func(path string) bool { return !namesKey(path, d.Keys[key]) })
}

func namesKey(path string, key ssh.Signer) bool {
	text, err := os.ReadFile(path)
	return err == nil && bytes.Contains(text, bytes.TrimSpace(ssh.MarshalAuthorizedKey(key.PublicKey())))
}

// measureWritePause returns the time from the creation of a file to its last change, or 0 if the
// file system does not tell.
func measureWritePause(path string) time.Duration {
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME|unix.STATX_CTIME, &st) != nil || st.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return time.Unix(st.Ctime.Sec, int64(st.Ctime.Nsec)).Sub(time.Unix(st.Btime.Sec, int64(st.Btime.Nsec)))
}
