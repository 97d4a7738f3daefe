package localmasterd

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

// DestroyKeys has masterd destroy its keys. It must not depend on masterd that a
// lost role loses them: noded removes the files itself if masterd does not run,
// and otherwise what it left, by inability or by ill will. Under one that hangs
// or fails it removes the keys alone, since the rest may be in use, and tells
// that this was not all.
func (l *Masterd) DestroyKeys(caller context.Context) (rpc.KeyDestroyReply, error) {
	ctx, cancel := context.WithTimeout(caller, workTime)
	defer cancel()
	var reply rpc.KeyDestroyReply
	err := l.client.Do(ctx, http.MethodPost, rpc.LocalKeysDestroy, struct{}{}, &reply)
	switch {
	case absent(err):
		return l.remove(l.at.CandidateFiles()...), nil
	case err == nil:
		rest := l.remove(l.at.CandidateFiles()...)
		rest.Removed = append(reply.Removed, rest.Removed...)
		return rest, nil
	case caller.Err() != nil:
		return reply, err // nobody waits any more
	}
	reply = l.remove(l.at.SigningKey(), l.at.NextSigningKey(), l.at.CandidateKey(), l.at.NextCandidateKey())
	reply.Problems = append(reply.Problems,
		fmt.Sprintf("masterd does not confirm: it may hold keys in memory until it is restarted, "+
			"and its state is still on disk: %v", err))
	return reply, nil
}

// remove removes files of masterd's folder, which belongs to masterd: nothing in
// it is followed. It also removes the open key of a locked keyring.
func (l *Masterd) remove(files ...string) rpc.KeyDestroyReply {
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

// Present lists what lies in masterd's folder of a candidate's role.
func (l *Masterd) Present() ([]string, error) {
	found, err := atomicfile.Leftovers(l.at.MasterdDir())
	for _, p := range l.at.CandidateFiles() {
		if _, err := os.Lstat(p); err == nil {
			found = append(found, p)
		}
	}
	return found, err
}

// Certificate returns the digest of the candidate certificate that lies in masterd's
// folder, whoever put it there.
func (l *Masterd) Certificate() (cluster.Digest, bool) {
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
