package host

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/selinux"
	"rolekey/tools/ganeti"
)

const (
	ownHostKey  = "/etc/ssh/ssh_host_ed25519_key.pub"
	rsaHostKey  = "/etc/ssh/ssh_host_rsa_key"
	rsaHostBits = 3072
)

func formatKey(k cluster.SSHKey) string {
	return k.Type + " " + base64.StdEncoding.EncodeToString(k.Blob)
}

// readHostKey returns the machine's public Ed25519 host key as "TYPE BASE64", or "" if it has none.
func (l *Local) readHostKey() string {
	text, _ := atomicfile.ReadSmall(l.layout.In(ownHostKey))
	if k, ok := parsePlainKey(strings.TrimSpace(string(text))); ok && k.Key.Type == pinnedType {
		return formatKey(k.Key)
	}
	return ""
}

// listOwnKeys returns the fingerprints of the keys that Ganeti generated for root on this machine: the
// current keys, their backups, and any key left by an interrupted renewal.
//
// A backup may also hold a key that predates Ganeti, and such a key may belong to a person. Therefore
// only keys with ssh-keygen's default comment, root@HOST, are included.
func (l *Local) listOwnKeys() (fingerprints []string) {
	entries, _ := os.ReadDir(l.inRootSSH("")) // an unreadable directory is reported by listAuthorized
	for _, e := range entries {
		if !isGanetiKeyFile(e.Name()) {
			continue
		}
		text, _ := readOptional(l.inRootSSH(e.Name()))
		if k, ok := parsePlainKey(strings.TrimSpace(string(text))); ok && strings.HasPrefix(k.Comment, findAccount()+"@") {
			fingerprints = append(fingerprints, k.Key.Fingerprint())
		}
	}
	return fingerprints
}

func isGanetiKeyFile(name string) bool {
	name, _, _ = strings.Cut(name, ".backup-")
	name, public := strings.CutSuffix(name, ".pub")
	keyType, named := strings.CutPrefix(strings.TrimSuffix(name, "-master_tmp"), "id_")
	return public && named && ganeti.IsKeyType(keyType)
}

// EnsureKeys implements ganeti.Machine.
func (l *Local) EnsureKeys(ctx context.Context, keyType string, bits int) (keys ganeti.OwnKeys, err error) {
	if !ganeti.IsKeyType(keyType) {
		return keys, fmt.Errorf("make root's key: Ganeti has no keys of type %.20q", keyType)
	}

	err = l.changeFiles(ctx, func() (err error) {
		if err = makeDir(l.inRootSSH(""), 0o700); err != nil {
			return err
		}
		if keys.Root, err = ensureKeyPair(ctx, l.inRootSSH("id_"+keyType), keyType, bits); err != nil {
			return err
		}

		keys.Host, err = l.ensureHostKeys(ctx)
		return err
	})
	return keys, err
}

// ensureHostKeys returns the machine's public RSA host key, since RSA is the type that Ganeti uses. A
// missing key is generated first. If sshd does not present the RSA key, the result also includes the
// Ed25519 host key.
func (l *Local) ensureHostKeys(ctx context.Context) ([]string, error) {
	missing := atomicfile.Missing(l.layout.In(rsaHostKey))
	line, err := ensureKeyPair(ctx, l.layout.In(rsaHostKey), "rsa", rsaHostBits)
	if err != nil {
		return nil, err
	}
	if missing {
		// If the reload fails, the check below falls back to the Ed25519 host key.
		_, _ = l.runSystemctl(ctx, "reload", "sshd.service")
	}
	if own := l.readHostKey(); own != "" && l.checkHostKey(ctx, line) != nil {
		return []string{line, own}, nil
	}
	return []string{line}, nil
}

// ensureKeyPair generates an SSH key pair at path if there is none, and returns the public key line. It
// rewrites a missing or mismatched .pub file, but never replaces a private key.
func ensureKeyPair(ctx context.Context, path, keyType string, bits int) (string, error) {
	if atomicfile.Missing(path) {
		if err := generateKey(ctx, path, keyType, bits); err != nil {
			return "", fmt.Errorf("make %s: %w", path, err)
		}
	}

	r, err := runProgram(ctx, "ssh-keygen", "-y", "-P", "", "-f", path)
	line := strings.TrimSpace(r.Stdout)
	derived, ok := parsePlainKey(line)
	if err != nil || !ok {
		return "", errors.Join(fmt.Errorf("%s is not a private key without a passphrase; move it away to get a new one", path), err)
	}

	text, _ := atomicfile.ReadSmall(path + ".pub")
	if stored, ok := parsePlainKey(strings.TrimSpace(string(text))); ok && stored.Key.Equal(derived.Key) {
		return strings.TrimSpace(string(text)), nil
	}
	return line, writeOwnFile(path+".pub", []byte(line+"\n"), 0o644, nil)
}

// generateKey atomically creates a new private SSH key at path. It does not write the .pub file.
func generateKey(ctx context.Context, path, keyType string, bits int) error {
	temp := atomicfile.TempName(path)
	if err := errors.Join(atomicfile.Remove(temp), atomicfile.Remove(temp+".pub")); err != nil {
		return err
	}
	if _, err := runProgram(ctx, "ssh-keygen", "-q", "-t", keyType, "-b", strconv.Itoa(bits), "-N", "", "-f", temp); err != nil {
		return err
	}
	selinux.LabelReplacement(temp, path)
	if err := errors.Join(syncFile(temp), atomicfile.Remove(temp+".pub")); err != nil {
		return err
	}
	return errors.Join(os.Rename(temp, path), atomicfile.SyncDir(filepath.Dir(path)))
}

func syncFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}
