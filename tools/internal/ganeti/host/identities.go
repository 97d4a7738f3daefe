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
	"rolekey/sshkeys"
	"rolekey/tools/internal/ganeti"
)

// listIdentityFiles returns the private keys that root's ssh offers without Rolekey: those that its
// configuration names, and those that it takes by default. Rolekey's drop-in hides the latter only on
// candidates.
func (l *Local) listIdentityFiles(s sshSettings) (files []string) {
	named, home := slices.Clone(s["identityfile"]), l.layout.RootHome()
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

// listIdentities returns the machine keys of this node. No private key leaves the process.
func (l *Local) listIdentities(ctx context.Context, self cluster.Name) (list []ganeti.Identity) {
	if self == "" {
		return nil
	}
	settings, _ := evaluateConfig(ctx, append(l.selectConfig(), string(self))...) // without them, the defaults count
	for _, file := range l.listIdentityFiles(settings) {
		if id, ok := readIdentity(file, self); ok {
			list = append(list, id)
		}
	}
	return list
}

// readIdentity takes the public half from the .pub file only if the private key does not show it.
func readIdentity(file string, self cluster.Name) (id ganeti.Identity, ok bool) {
	text, _ := machinekey.ReadFile(file) // ssh cannot read it either
	defer clear(text)
	public, signature := machinekey.Sign(text, ganeti.FormatClaim(self))
	if public == nil {
		public = readPublicKey(file + ".pub")
	}
	if public == nil || len(text) == 0 {
		return id, false
	}
	if cert, ok := readPublicKey(file + "-cert.pub").(*ssh.Certificate); ok {
		id.Authority = ssh.FingerprintSHA256(cert.SignatureKey)
	}
	id.Key, id.File, id.Signature = sshkeys.KeyOf(public), file, signature
	return id, true
}

// readPublicKey returns nil if the file has none.
func readPublicKey(file string) ssh.PublicKey {
	key, _, _, _, _ := ssh.ParseAuthorizedKey(readThroughLinks(file))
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
