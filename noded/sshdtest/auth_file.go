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

// maxWritePause is the longest acceptable delay between the creation of a session's authentication file
// ($SSH_USER_AUTH) and sshd's write to that file. noded treats a file that is written too late as
// forged, and this value stays below noded's limit.
const maxWritePause = 30 * time.Millisecond

// LoginUnpaused is like Login, for tests in which noded must trust the session's authentication file
// ($SSH_USER_AUTH). It returns once sshd has written that file. If a busy machine stalled sshd between
// creating and writing the file, noded would treat it as forged, so LoginUnpaused disconnects and logs
// in again.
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

// listAuthFiles returns the authentication files that may belong to logins with the named key. If the
// test runs as root, sshd has a private /tmp and also accepts passwords, so all files there are
// returned. Otherwise the files in the shared /tmp are filtered by key.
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

// measureWritePause returns the time from the creation of a file to its last change, or 0 if the file
// system does not record creation times.
func measureWritePause(path string) time.Duration {
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME|unix.STATX_CTIME, &st) != nil || st.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return time.Unix(st.Ctime.Sec, int64(st.Ctime.Nsec)).Sub(time.Unix(st.Btime.Sec, int64(st.Btime.Nsec)))
}
