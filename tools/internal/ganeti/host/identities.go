package host

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/machinekey"
	"rolekey/internal/sshparse"
	"rolekey/sshkeys"
	"rolekey/tools/internal/ganeti"
)

// listIdentityFiles returns the private keys that root's ssh offers without Rolekey: those that its
// configuration names, and those that it takes by default. Rolekey's drop-in hides the latter only on
// candidates.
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

// listIdentities returns the machine keys of this node, and the files whose keys it cannot prove. No
// private key leaves the process.
func (l *Local) listIdentities(ctx context.Context, self cluster.Name) (list []ganeti.Identity, unproved []string) {
	if self == "" {
		return nil, nil
	}
	settings, _ := evaluateConfig(ctx, append(l.selectConfig(), string(self))...) // without them, the defaults count
	for _, file := range l.listIdentityFiles(settings) {
		id, err := readIdentity(file, self)
		if id != nil {
			list = append(list, *id)
		}

		// These names stand for a key on a security token, or in an agent.
		isElsewhere := strings.HasSuffix(file, "_sk") || strings.HasSuffix(file, ".pub")
		if err != nil && !isElsewhere {
			unproved = append(unproved, file)
		}
	}
	return list, unproved
}

// readIdentity takes the public half from the .pub file only if the private key does not show it. It
// returns nil without a public half. An error says that the key is not proved, and may come with a result.
func readIdentity(file string, self cluster.Name) (*ganeti.Identity, error) {
	text, err := machinekey.ReadFile(file)
	defer clear(text)
	if err != nil || len(text) == 0 {
		return nil, err
	}

	public, signature, err := machinekey.Sign(text, ganeti.FormatClaim(self))
	if public == nil {
		public = readPublicKey(file + ".pub")
	}
	if public == nil {
		return nil, err
	}

	id := &ganeti.Identity{Key: sshkeys.KeyOf(public), File: file, Signature: signature}
	if _, authority, ok := sshparse.SplitCertificate(readPublicKey(file + "-cert.pub")); ok {
		id.Authority = ssh.FingerprintSHA256(authority)
	}
	return id, err
}

// readPublicKey returns nil if the file has none.
func readPublicKey(file string) ssh.PublicKey {
	key, _, _, _ := sshparse.ParseLine(string(readThroughLinks(file)))
	return key
}

// readThroughLinks returns nil for a file that ssh could not read either.
func readThroughLinks(file string) []byte {
	target, err := filepath.EvalSymlinks(file)
	if err != nil {
		return nil
	}
	text, _ := readOptional(target)
	return text
}
