package sshkeys

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

// The names of the files in a key folder.
const (
	privateName = "id"
	publicName  = "id.pub"
	nextName    = "id.next"
	otherName   = "id.other"  // used in turns with id.next
	agentPublic = "agent.pub" // public halves of keys that are only in memory; ssh chooses the keys by these files
	agentNext   = "agent.next.pub"
)

// maxKeyFile is the largest size of a key file that is read.
const maxKeyFile = 64 << 10

// ErrNoKey means that the folder has no private key.
var ErrNoKey = errors.New("no ssh key found")

// KeyDir is the folder of the node's own SSH keys, which only Rolekey uses. Its
// methods must not run concurrently.
type KeyDir struct {
	Path string
	Step func(name string) error // nil, or where a test makes a crash
}

// PrivateFile returns the path of the private key, for IdentityFile of ssh.
func (d KeyDir) PrivateFile() string { return filepath.Join(d.Path, privateName) }

// Ensure returns the public key of the pair, and makes the pair if there is none.
// It replaces a file that is not a usable key, such as a symbolic link: the folder
// is ours, and an unusable key would block every promotion. It also repairs mode,
// owner and id.pub.
func (d KeyDir) Ensure(node cluster.NodeID) (key cluster.SSHKey, created bool, err error) {
	if node.IsZero() {
		return cluster.SSHKey{}, false, fmt.Errorf("make ssh key: no node id")
	}
	if err := d.ensureFolder(); err != nil {
		return cluster.SSHKey{}, false, fmt.Errorf("make ssh key: %w", err)
	}
	signer, err := d.signer()
	created = errors.Is(err, ErrNoKey) || errors.Is(err, errUnusable)
	if created {
		signer, err = d.generate(node)
	}
	if err != nil {
		return cluster.SSHKey{}, false, fmt.Errorf("make ssh key: %w", err)
	}
	key = KeyOf(signer.PublicKey())
	if err := d.writePublicOf(privateName, key, node); err != nil {
		return cluster.SSHKey{}, created, fmt.Errorf("make ssh key: %w", err)
	}
	return key, created, nil
}

// Load returns the public half of the private key on disk, or ErrNoKey.
func (d KeyDir) Load() (cluster.SSHKey, error) {
	signer, err := d.signer()
	if err != nil {
		return cluster.SSHKey{}, fmt.Errorf("load ssh key: %w", err)
	}
	return KeyOf(signer.PublicKey()), nil
}

// Present lists the existing files of the pair, and what interrupted writes left.
// Other files hold no key of ours.
func (d KeyDir) Present() ([]string, error) {
	found, err := atomicfile.Leftovers(d.Path)
	for _, name := range ownNames() {
		path := filepath.Join(d.Path, name)
		switch _, err := os.Lstat(path); {
		case err == nil:
			found = append(found, path)
		case !errors.Is(err, fs.ErrNotExist):
			return found, fmt.Errorf("look for ssh key: %w", err)
		}
	}
	return found, err
}

// Strays lists other files of the folder that hold a private key. Rolekey must not
// remove them, but a node without the role should not have them.
func (d KeyDir) Strays() ([]string, error) {
	entries, err := os.ReadDir(d.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("look for ssh key: %w", err)
	}
	var found []string
	for _, e := range entries {
		path := filepath.Join(d.Path, e.Name())
		if e.Type().IsRegular() && !slices.Contains(ownNames(), e.Name()) && holdsPrivateKey(path) {
			found = append(found, path)
		}
	}
	return found, nil
}

// holdsPrivateKey looks only at the first line, which is alike in all formats of
// OpenSSH and PEM.
func holdsPrivateKey(path string) bool {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	head, err := io.ReadAll(io.LimitReader(f, 64))
	line, _, _ := bytes.Cut(head, []byte("\n"))
	return err == nil && bytes.HasPrefix(line, []byte("-----BEGIN ")) && bytes.Contains(line, []byte("PRIVATE KEY-----"))
}

// Destroy removes the files of the pair, and what interrupted writes left. It
// removes anything at these paths, follows no symbolic links, and makes the removal
// durable. It returns the removed paths, and one error for each path that remains.
// A missing folder is no error.
func (d KeyDir) Destroy() (removed []string, remains []error) {
	return atomicfile.Erase(d.Path, ownNames()...)
}

// ownNames returns the names that this package gives to files in the folder, the
// private ones first.
func ownNames() []string {
	return []string{privateName, nextName, otherName, publicName, nextName + ".pub", otherName + ".pub", agentPublic, agentNext}
}

func (d KeyDir) ensureFolder() error {
	if err := os.MkdirAll(d.Path, 0o700); err != nil {
		return err
	}
	dir, err := unix.Open(d.Path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open directory %s: %w", d.Path, err)
	}
	return errors.Join(unix.Fchmod(dir, 0o700), unix.Close(dir))
}

// errUnusable means that the file at the path of the key holds no key of ours.
var errUnusable = errors.New("the file holds no usable key")

func (d KeyDir) signer() (ssh.Signer, error) { return d.signerOf(privateName) }

func (d KeyDir) signerOf(name string) (ssh.Signer, error) {
	text, err := readPrivate(filepath.Join(d.Path, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNoKey
	}
	if errors.Is(err, unix.ELOOP) {
		return nil, fmt.Errorf("%w: it is a symbolic link", errUnusable)
	}
	if err != nil {
		return nil, err
	}
	defer clear(text)
	return ParsePrivate(cluster.NewSecret(text))
}

// readPrivate reads the key file. It first repairs modes for which ssh would refuse
// the file.
func readPrivate(path string) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%w: %s is not a regular file", errUnusable, path)
	}
	if info.Mode().Perm() != 0o600 {
		if err := f.Chmod(0o600); err != nil {
			return nil, err
		}
	}
	return io.ReadAll(io.LimitReader(f, maxKeyFile))
}

func (d KeyDir) generate(node cluster.NodeID) (ssh.Signer, error) {
	text, key, err := Generate(cluster.DefaultSSHKey, Comment(node))
	if err != nil {
		return nil, err
	}
	if err := d.write(privateName, text, key, node); err != nil {
		return nil, err
	}
	return ParsePrivate(text)
}

// removeBlockingFolder removes a folder at the path of a file or of its temporary file, because
// a file cannot replace it.
func (d KeyDir) removeBlockingFolder(name string) error {
	for _, path := range []string{filepath.Join(d.Path, name), atomicfile.TempName(filepath.Join(d.Path, name))} {
		info, err := os.Lstat(path)
		if err != nil || !info.IsDir() {
			continue // the write itself tells
		}
		if _, remains := atomicfile.Erase(d.Path, filepath.Base(path)); len(remains) > 0 {
			return errors.Join(remains...)
		}
	}
	return nil
}

// writePublicOf writes the public half beside a private one, unless it is right
// already. It is for people, and for ssh, which offers it to the server before it
// reads the private half. Rolekey itself does not read it.
func (d KeyDir) writePublicOf(private string, k cluster.SSHKey, node cluster.NodeID) error {
	return d.writePublic(private+".pub", k, node, 0o644)
}

func (d KeyDir) writePublic(name string, k cluster.SSHKey, node cluster.NodeID, mode os.FileMode) error {
	path := filepath.Join(d.Path, name)
	want := []byte(keyText(k, node) + "\n")
	if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() {
		if have, err := os.ReadFile(path); err == nil && bytes.Equal(have, want) {
			return nil
		}
	}
	if err := d.removeBlockingFolder(name); err != nil {
		return err
	}
	return atomicfile.Write(path, want, atomicfile.Durable(mode))
}
