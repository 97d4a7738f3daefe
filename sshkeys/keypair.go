package sshkeys

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/bounded"
)

// Names of the files in a KeyDir.
const (
	privateName = "id"
	publicName  = "id.pub"
	nextName    = "id.next"
	otherName   = "id.other"  // replacement keys alternate between this name and id.next
	agentPublic = "agent.pub" // like agentNext, holds a public key that tells ssh which agent key to use
	agentNext   = "agent.next.pub"
)

// maxKeyFile is the maximum number of bytes to read from a key file.
const maxKeyFile = 64 << 10

// ErrNoKey means that the key directory contains no private key.
var ErrNoKey = errors.New("no ssh key found")

// KeyDir is the directory that holds the node's own SSH keys. Only Rolekey uses the directory. The
// methods must not be called concurrently.
type KeyDir struct {
	Path string
	Step func(name string) error // optional test hook, called before each step to simulate a crash
}

// PrivateFile returns the path of the private key, for use as ssh's IdentityFile.
func (d KeyDir) PrivateFile() string { return filepath.Join(d.Path, privateName) }

// Ensure returns the node's public key, generating a key pair if there is none. If something unusable,
// such as a symbolic link, is in place of the private key, Ensure replaces it: the directory belongs to
// Rolekey, and the node could otherwise never be promoted to master candidate. It also repairs the file
// modes and id.pub.
func (d KeyDir) Ensure(node cluster.NodeID) (key cluster.SSHKey, created bool, err error) {
	if node.IsZero() {
		return cluster.SSHKey{}, false, fmt.Errorf("make ssh key: no node id")
	}
	if err := d.ensureDir(); err != nil {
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

// Present returns the paths of Rolekey's key files that exist in the directory, including temporary
// files left by interrupted writes. Rolekey stores no keys under other names.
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

// Strays returns the private key files in the directory whose names Rolekey does not use. Rolekey must
// not remove them, but a node that is not a master candidate should not have them.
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

// holdsPrivateKey reports whether the file at path looks like a private key. It checks only the first
// line, which is similar in the OpenSSH and PEM formats.
func holdsPrivateKey(path string) bool {
	head, err := atomicfile.ReadPlainStart(path, 64)
	line, _, _ := bytes.Cut(head, []byte("\n"))
	return err == nil && bytes.HasPrefix(line, []byte("-----BEGIN ")) && bytes.Contains(line, []byte("PRIVATE KEY-----"))
}

// Destroy durably removes Rolekey's key files and the temporary files of interrupted writes. It removes
// whatever is at these paths, without following symbolic links. It returns the removed paths, and one
// error for each path that could not be removed. A missing directory is not an error.
func (d KeyDir) Destroy() (removed []string, remains []error) {
	return atomicfile.Erase(d.Path, ownNames()...)
}

// ownNames returns the names of the files that this package creates in a KeyDir, with the private keys
// first.
func ownNames() []string {
	return []string{privateName, nextName, otherName, publicName, nextName + ".pub", otherName + ".pub", agentPublic, agentNext}
}

func (d KeyDir) ensureDir() error {
	if err := os.MkdirAll(d.Path, 0o700); err != nil {
		return err
	}
	dir, err := unix.Open(d.Path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open directory %s: %w", d.Path, err)
	}
	return errors.Join(unix.Fchmod(dir, 0o700), unix.Close(dir))
}

// errUnusable means that a key file exists but does not contain a private key that Rolekey can use.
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

// readPrivate reads a private key file. It first resets the mode to 0600 if necessary, because ssh
// refuses a key file that others can access.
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

	return bounded.ReadStart(f, maxKeyFile) // ssh, too, ignores what follows the key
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

// removeBlockingDir removes any directory that occupies the path of the named file or of its
// temporary file, because a file cannot replace a directory.
func (d KeyDir) removeBlockingDir(name string) error {
	for _, path := range []string{filepath.Join(d.Path, name), atomicfile.TempName(filepath.Join(d.Path, name))} {
		info, err := os.Lstat(path)
		if err != nil || !info.IsDir() {
			continue // if Lstat failed for a serious reason, the later write reports it
		}
		if _, remains := atomicfile.Erase(d.Path, filepath.Base(path)); len(remains) > 0 {
			return errors.Join(remains...)
		}
	}
	return nil
}

// writePublicOf writes k to the .pub file of the named private key, unless that file is already
// correct. Rolekey does not use the file itself. It exists for people, and for ssh, which offers the
// public key to the server before it reads the private key.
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
	if err := d.removeBlockingDir(name); err != nil {
		return err
	}
	return atomicfile.Write(path, want, atomicfile.Durable(mode))
}
