package logins

import (
	"errors"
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
	"rolekey/internal/bounded"
	"rolekey/internal/input/pubkeys"
	"rolekey/sshkeys"
)

const maxAuthFile = 64 << 10

// authFileName matches the path of the file that sshd creates for each login if ExposeAuthInfo is set.
var authFileName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^/tmp/sshauth\.[0-9A-Za-z]{6,32}$`) })

// fileID identifies a file independently of its path, which may differ between mount namespaces.
type fileID struct{ device, inode uint64 }

// authFile is a file in which sshd has recorded how a client authenticated (see ExposeAuthInfo in
// sshd_config(5)).
type authFile struct {
	id      fileID
	path    string // path under which noded can open the file
	owner   int
	created time.Time // birth time; equals changed if the file system does not record it
	changed time.Time
	intact  bool // true if neither content nor metadata shows signs of tampering

	keys      []cluster.SSHKey
	method    string   // last authentication method in the file
	plain     bool     // true if the file lists no host-based, GSSAPI or "none" authentication
	certified []string // fingerprints of the keys that were presented in certificates
}

// readAuthFile reads and parses the ExposeAuthInfo file at path, which should belong to uid. It returns
// an error only if path cannot be opened as a regular file. Other problems leave the result's intact
// field false.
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
	text, err := bounded.ReadStart(f, maxAuthFile)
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

// parseText fills in the receiver from the lines of an auth file, such as "publickey ssh-ed25519
// AAAA..." or "password". It reports whether the text is non-empty and sshd could have written every
// line.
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
	key, _, _, err := pubkeys.ParseAuthorizedKey(text)
	if err != nil {
		return false
	}
	if certified, _, ok := pubkeys.SplitCertificate(key); ok {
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

// authDirCache caches the ExposeAuthInfo files in the /tmp directories of sshd's processes, so that each
// directory is read once.
type authDirCache struct {
	uid   int
	files map[fileID][]*authFile // keyed by directory
}

// listFiles returns the ExposeAuthInfo files in dir that d.uid owns. The owner is checked because other
// users can write to /tmp, too.
func (d *authDirCache) listFiles(dir string) []*authFile {
	var st unix.Stat_t
	if unix.Stat(dir, &st) != nil {
		return nil // the process whose /tmp this is has exited
	}
	id := fileID{st.Dev, st.Ino}
	if _, ok := d.files[id]; !ok {
		d.files[id] = d.readAuthDir(dir)
	}
	return d.files[id]
}

func (d *authDirCache) readAuthDir(dir string) (list []*authFile) {
	paths, _ := filepath.Glob(filepath.Join(dir, "sshauth.*")) // Glob fails only for a malformed pattern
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
