package services

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"rolekey/internal/atomicfile"
	"rolekey/pki/services"
	"rolekey/tools/client"
)

// The files that gnt-cluster grants fetch writes.
const (
	fetchRecordFile = "fetch.json"
	fetchBothFile   = "both.pem"
	fetchKeyFile    = "key.pem"
	fetchCertFile   = "cert.pem"
	fetchRootsFile  = "ca.pem"
)

const fetchFormat = 1

// personCredential is a person's certificate and its private key.
type personCredential struct {
	cert            *x509.Certificate
	certPEM, keyPEM []byte
}

// parseCredential parses a PEM certificate followed by its private key, as stored in the file both.pem.
func parseCredential(both []byte) (*personCredential, error) {
	pair, err := tls.X509KeyPair(both, both)
	if err != nil {
		return nil, err
	}
	_, keyPEM := pem.Decode(both)
	return &personCredential{pair.Leaf, services.PEM(services.PEMCertificate, pair.Leaf.Raw), keyPEM}, nil
}

func (c *personCredential) formatSerial() string { return fmt.Sprintf("%032x", c.cert.SerialNumber) }

// fetchRecord is the content of the file fetch.json in a directory of fetched certificates. The file
// records the grant and the cluster of these certificates. The file's presence also shows that Rolekey
// wrote the PEM files in the directory.
type fetchRecord struct {
	Format     int      `json:"format"`
	Grant      string   `json:"grant"`
	URL        string   `json:"url"`        // remote API URL that the user gave
	Candidates []string `json:"candidates"` // URLs of the master candidates, in the order in which they are tried
}

// fetchFolder is the directory that holds the fetched files of one grant, locked against concurrent
// commands.
type fetchFolder struct {
	dir     *os.File
	record  fetchRecord
	isKnown bool // the existing files were fetched from the URL that this command uses
}

// lockFetchFolder opens and locks the directory at path, creating it if necessary. It waits while
// another command holds the lock.
func lockFetchFolder(ctx context.Context, path, grant, url string) (*fetchFolder, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("create directory: %w", err)
	}

	dir, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open directory: %w", err)
	}

	f := &fetchFolder{dir: dir, record: fetchRecord{Format: fetchFormat, Grant: grant, URL: url}}
	if err = f.checkOwner(); err == nil {
		err = f.awaitLock(ctx)
	}
	if err == nil {
		err = f.readRecord()
	}
	if err != nil {
		f.releaseLock()
		return nil, err
	}
	return f, nil
}

// releaseLock unlocks the directory by closing it. The error is ignored because nothing was written
// through this file descriptor.
func (f *fetchFolder) releaseLock() { _ = f.dir.Close() }

func (f *fetchFolder) locateFile(name string) string { return filepath.Join(f.dir.Name(), name) }

func (f *fetchFolder) checkOwner() error {
	info, err := f.dir.Stat()
	if err != nil {
		return fmt.Errorf("check directory: %w", err)
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); !ok || int(owner.Uid) != os.Geteuid() || info.Mode()&0o002 != 0 {
		return fmt.Errorf("the directory %s belongs to another user, or everybody can write to it: give a directory of your own", f.dir.Name())
	}
	return nil
}

func (f *fetchFolder) awaitLock(ctx context.Context) error {
	for {
		switch err := syscall.Flock(int(f.dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); {
		case err == nil:
			return nil
		case !errors.Is(err, syscall.EWOULDBLOCK):
			return fmt.Errorf("lock directory %s: %w", f.dir.Name(), err)
		}

		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// readRecord loads the directory's fetch.json. It returns an error if the directory belongs to another
// grant. If there is no fetch.json, readRecord checks that fetching a certificate would not overwrite
// any of the user's files.
func (f *fetchFolder) readRecord() error {
	var stored fetchRecord
	switch exists, err := atomicfile.ReadFormat(f.locateFile(fetchRecordFile), fetchFormat, &stored); {
	case err != nil:
		return fmt.Errorf("read what the directory is for: %w", err)
	case !exists:
		return f.checkUnused()
	case stored.Grant != f.record.Grant:
		return fmt.Errorf("the directory %s has the files of grant %.80q: give each grant a directory of its own", f.dir.Name(), stored.Grant)
	case stored.URL == f.record.URL:
		f.record, f.isKnown = stored, true
	}
	return nil
}

func (f *fetchFolder) checkUnused() error {
	for _, name := range []string{fetchBothFile, fetchKeyFile, fetchCertFile, fetchRootsFile} {
		if atomicfile.Exists(f.locateFile(name)) {
			return fmt.Errorf("%s exists, and this command did not write it: give another directory", f.locateFile(name))
		}
	}
	return nil
}

// readCredential returns the stored certificate and key, or nil if they are missing, damaged or were
// fetched from another URL.
func (f *fetchFolder) readCredential() *personCredential {
	both, err := atomicfile.ReadPlain(f.locateFile(fetchBothFile), client.MaxPEM)
	if err != nil || !f.isKnown {
		return nil
	}
	c, _ := parseCredential(both) // nil for a damaged file, which the caller then replaces
	return c
}

// writeFiles stores c, the root certificates and fetch.json, skipping files that are already up to
// date. It writes both.pem before key.pem and cert.pem, so that after an interruption the next run can
// repair those two from both.pem.
func (f *fetchFolder) writeFiles(c *personCredential, roots [][]byte) error {
	record, _ := json.Marshal(f.record) // cannot fail for a struct of strings and numbers
	for _, file := range []struct {
		name    string
		content []byte
	}{
		{fetchRecordFile, append(record, '\n')},
		{fetchRootsFile, services.PEM(services.PEMCertificate, roots...)},
		{fetchBothFile, slices.Concat(c.certPEM, c.keyPEM)},
		{fetchKeyFile, c.keyPEM},
		{fetchCertFile, c.certPEM},
	} {
		if old, err := atomicfile.ReadPlain(f.locateFile(file.name), client.MaxPEM); err == nil && bytes.Equal(old, file.content) {
			continue
		}
		if err := atomicfile.Write(f.locateFile(file.name), file.content, atomicfile.Durable(0o600)); err != nil {
			return err
		}
	}
	return nil
}
