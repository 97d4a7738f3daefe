package logins

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"rolekey/cluster"
	"rolekey/internal/sshparse"
	"rolekey/sshkeys"
)

const maxAuthFile = 64 << 10

// authFileName matches the paths that sshd gives to the file of a login.
var authFileName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^/tmp/sshauth\.[0-9A-Za-z]{6,32}$`) })

// fileID identifies a file in all mount namespaces.
type fileID struct{ device, inode uint64 }

// authFile is a file in which sshd has recorded how a client authenticated.
type authFile struct {
	id      fileID
	path    string // at which this program finds it
	owner   int
	created time.Time // the same as changed, if the file system does not tell
	changed time.Time
	intact  bool // it looks as sshd leaves it

	keys      []cluster.SSHKey
	method    string   // the last one
	plain     bool     // all methods are known
	certified []string // the fingerprints of the keys that came in certificates
}

// readAuthFile reads the file at a path. It fails only if there is no regular file.
func readAuthFile(path string, uid int) (*authFile, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return nil, errors.Join(err, errors.New("not a regular file"))
	}
	a := &authFile{id: fileID{st.Dev, st.Ino}, path: path, owner: int(st.Uid), changed: time.Unix(st.Ctim.Unix())}
	a.created = readBirthTime(f, a.changed)
	text, err := io.ReadAll(io.LimitReader(f, maxAuthFile))
	a.intact = a.parseText(string(text)) && err == nil && len(text) < maxAuthFile &&
		st.Mode&0o7777 == 0o600 && a.owner == uid && st.Nlink == 1 && a.changed.Sub(a.created) < clockSlack
	return a, nil
}

func readBirthTime(f *os.File, otherwise time.Time) time.Time {
	var st unix.Statx_t
	if unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &st) != nil || st.Mask&unix.STATX_BTIME == 0 {
		return otherwise
	}
	return time.Unix(st.Btime.Sec, int64(st.Btime.Nsec))
}

// parseText reads lines like "publickey ssh-ed25519 AAAA..." and "password". It reports whether
// there are lines and sshd could have written all of them.
func (a *authFile) parseText(text string) (valid bool) {
	valid = text != ""
	a.plain = true
	for line := range strings.Lines(text) {
		method, about, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		a.method = method
		switch method {
		case "publickey":
			valid = a.parseKey(about) && valid
		case "password", "keyboard-interactive", "keyboard-interactive/pam":
		case "hostbased", "gssapi-with-mic", "gssapi-keyex", "none":
			a.plain = false
		default:
			valid = false
		}
	}
	return valid
}

func (a *authFile) parseKey(text string) bool {
	key, _, _, err := sshparse.ParseLine(text)
	if err != nil {
		return false
	}
	if certified, _, ok := sshparse.SplitCertificate(key); ok {
		key = certified
		a.certified = append(a.certified, ssh.FingerprintSHA256(key))
	}
	a.keys = append(a.keys, sshkeys.KeyOf(key))
	return true
}

// translatePath translates a path in the mount namespace of a process into one that noded can open.
func (s *Sessions) translatePath(pid int, name string) string {
	return filepath.Join(string(s.proc), strconv.Itoa(pid), "root", name)
}

// authFolders reads the /tmp of sshd's processes, each folder once.
type authFolders struct {
	uid   int
	files map[fileID][]*authFile // by folder
}

// listFiles returns the account's files in a folder. Other users can write there, too.
func (d *authFolders) listFiles(dir string) []*authFile {
	var st unix.Stat_t
	if unix.Stat(dir, &st) != nil {
		return nil // the process has ended
	}
	id := fileID{st.Dev, st.Ino}
	if _, ok := d.files[id]; !ok {
		d.files[id] = d.readFolder(dir)
	}
	return d.files[id]
}

func (d *authFolders) readFolder(dir string) (list []*authFile) {
	paths, _ := filepath.Glob(filepath.Join(dir, "sshauth.*")) // the pattern is valid
	for _, path := range paths {
		var st unix.Stat_t
		if !authFileName().MatchString("/tmp/"+filepath.Base(path)) || unix.Lstat(path, &st) != nil || int(st.Uid) != d.uid {
			continue
		}
		if f, err := readAuthFile(path, d.uid); err == nil && f.owner == d.uid {
			list = append(list, f)
		}
	}
	return list
}
