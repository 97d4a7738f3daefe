package noded

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/pki"
	"rolekey/rpc"
)

// DestroyKeys asks masterd to destroy this node's candidate keys. A demoted node must lose them even if
// masterd is broken or compromised, so noded also deletes files itself:
//   - If masterd is not running or reports success, noded deletes all remaining candidate files.
//   - If masterd hangs or fails, noded deletes only the keys, since the other files may be in
//     use, and reports the incomplete cleanup in the reply's Problems.
func (l *localMasterd) DestroyKeys(caller context.Context) (rpc.KeyDestroyReply, error) {
	ctx, cancel := context.WithTimeout(caller, requestTimeout)
	defer cancel()

	var reply rpc.KeyDestroyReply
	err := l.client.Do(ctx, http.MethodPost, rpc.LocalKeysDestroy, struct{}{}, &reply)
	switch {
	case isNotRunning(err):
		return l.remove(l.at.CandidateFiles()...), nil
	case err == nil:
		rest := l.remove(l.at.CandidateFiles()...)
		rest.Removed = append(reply.Removed, rest.Removed...)
		return rest, nil
	case caller.Err() != nil:
		return reply, err // the caller has canceled or timed out
	}

	reply = l.remove(l.at.SigningKey(), l.at.NextSigningKey(), l.at.CandidateKey(), l.at.NextCandidateKey())
	reply.Problems = append(reply.Problems,
		fmt.Sprintf("masterd does not confirm: it may hold keys in memory until it is restarted, "+
			"and its state is still on disk: %v", err))
	return reply, nil
}

// remove erases files from masterd's directory. It follows no symbolic links there, because masterd
// controls the directory. It also removes the file with the lock key, which decrypts masterd's keyring
// if autolock is on.
func (l *localMasterd) remove(files ...string) rpc.KeyDestroyReply {
	var names []string
	for _, p := range files {
		names = append(names, filepath.Base(p))
	}
	removed, remains := atomicfile.Erase(l.at.MasterdDir(), names...)
	if err := atomicfile.Remove(l.at.LockKey()); err != nil {
		remains = append(remains, err)
	}
	return rpc.Destroyed(removed, remains)
}

// Present returns the paths of the candidate files that exist in masterd's directory, including
// leftover temporary files.
func (l *localMasterd) Present() ([]string, error) {
	found, err := atomicfile.Leftovers(l.at.MasterdDir())
	for _, p := range l.at.CandidateFiles() {
		if _, err := os.Lstat(p); err == nil {
			found = append(found, p)
		}
	}
	return found, err
}

// Certificate returns the digest of the candidate certificate in masterd's directory, without checking
// who put it there. It returns false if the file cannot be read or parsed.
func (l *localMasterd) Certificate() (cluster.Digest, bool) {
	text, err := atomicfile.ReadPlain(l.at.CandidateCert(), maxCertificate)
	if err != nil {
		return cluster.Digest{}, false
	}
	cert, err := pki.ParseCert(text)
	if err != nil {
		return cluster.Digest{}, false
	}
	return cluster.DigestOf(cert.Raw), true
}
