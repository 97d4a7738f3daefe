package host

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/input/pubkeys"
	"rolekey/sshkeys"
	"rolekey/tools/ganeti"
)

// listIdentityFiles returns the private key files that root's ssh would offer without Rolekey: the
// IdentityFile entries in s, and ssh's default key files.
//
// The default files are included even if s omits them. Rolekey's ssh_config drop-in disables the
// defaults on a master candidate, but ssh offers them again after a demotion.
func (l *Local) listIdentityFiles(s sshSettings) (files []string) {
	named := slices.Clone(s["identityfile"])
	home := l.layout.RootHome()
	for _, name := range defaultKeyFiles {
		named = append(named, l.inRootSSH(name))
	}

	for _, file := range named {
		if rest, ok := strings.CutPrefix(file, "~/"); ok {
			file = "%d/" + rest
		}
		file = strings.NewReplacer("%%", "%", "%d", home, "%u", findAccount(), "%r", findAccount()).Replace(file)
		if !l.isRolekeyKey(file) && atomicfile.Exists(file) && !slices.Contains(files, file) {
			files = append(files, file)
		}
	}
	return files
}

func (l *Local) isRolekeyKey(file string) bool { return strings.HasPrefix(file, l.layout.SSHDir()+"/") }

// listIdentities returns the public keys that root's ssh on this node offers, apart from Rolekey's
// keys. Where possible, each key comes with a signature to prove that the node has the private key. The
// second result lists the key files for which signing failed. No private key leaves the process.
func (l *Local) listIdentities(ctx context.Context, self cluster.Name) (list []ganeti.Identity, unproved []string) {
	if self == "" {
		return nil, nil
	}
	// If ssh's configuration cannot be evaluated, only the default key files are examined.
	settings, _ := evaluateConfig(ctx, append(l.selectConfig(), string(self))...)
	for _, file := range l.listIdentityFiles(settings) {
		id, err := readIdentity(file, self)
		if id != nil {
			list = append(list, *id)
		}

		// With these suffixes, the private key is on a security token or in an agent, so a failure to
		// sign is expected.
		isElsewhere := strings.HasSuffix(file, "_sk") || strings.HasSuffix(file, ".pub")
		if err != nil && !isElsewhere {
			unproved = append(unproved, file)
		}
	}
	return list, unproved
}

// readIdentity reads a private key file. It returns the public key, with a signature to prove that the
// named node has the private key.
//
// The public key is derived from the private key file, with the .pub file as a fallback. If both fail,
// the Identity is nil. An error means that no signature could be made; the Identity may still be
// non-nil.
func readIdentity(file string, self cluster.Name) (*ganeti.Identity, error) {
	text, err := sshkeys.ReadMachineKeyFile(file)
	defer clear(text)
	if err != nil || len(text) == 0 {
		return nil, err
	}

	public, signature, err := sshkeys.SignMachineKeyClaim(text, ganeti.FormatClaim(self))
	if public == nil {
		public = readPublicKey(file + ".pub")
	}
	if public == nil {
		return nil, err
	}

	id := &ganeti.Identity{Key: sshkeys.KeyOf(public), File: file, Signature: signature}
	if _, authority, ok := pubkeys.SplitCertificate(readPublicKey(file + "-cert.pub")); ok {
		id.Authority = ssh.FingerprintSHA256(authority)
	}
	return id, err
}

// readPublicKey returns the public key in file, or nil if the file is unreadable or contains no key.
func readPublicKey(file string) ssh.PublicKey {
	key, _, _, _ := pubkeys.ParseAuthorizedKey(string(readThroughLinks(file)))
	return key
}

// readThroughLinks reads file, following symbolic links. It returns nil on error, since ssh could not
// read such a file either.
func readThroughLinks(file string) []byte {
	target, err := filepath.EvalSymlinks(file)
	if err != nil {
		return nil
	}
	text, _ := readOptional(target)
	return text
}
