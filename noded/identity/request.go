package identity

import (
	"crypto"
	"errors"

	"rolekey/cluster"
	"rolekey/pki"
)

// Request holds a certificate signing request and its pin, which is the hash of its public key.
type Request struct {
	DER []byte
	Pin cluster.Digest
}

// Prepare returns the requests for the server and client certificates of a new node. The first call
// creates the keys in dir, and later calls reuse them.
func Prepare(dir string) (server, caller Request, err error) {
	if server, err = prepare(dir, serverPair); err != nil {
		return server, caller, err
	}
	caller, err = prepare(dir, callerPair)
	return server, caller, err
}

// prepare returns a certificate request for the named key in dir, creating the key if needed. An
// interrupted init, join or restore may already have installed a certificate. That certificate's key is
// then reused, because the cluster may know this machine by that key.
func prepare(dir, name string) (Request, error) {
	files := pki.Files{Dir: dir, Name: name}
	if p, err := files.Load(); err == nil {
		return requestFor(p.Key())
	}
	key, err := files.Prepare()
	if err != nil {
		return Request{}, err
	}
	return requestFor(key)
}

func requestFor(key crypto.Signer) (Request, error) {
	der, err := pki.NewCSR(key)
	if err != nil {
		return Request{}, err
	}
	pin, err := pki.PinOfKey(key.Public())
	return Request{der, pin}, err
}

// Install saves the DER-encoded server and client certificates in dir, next to the keys that Prepare
// created. It fails if a certificate does not match its key.
func Install(dir string, server, caller []byte) error {
	for name, der := range map[string][]byte{serverPair: server, callerPair: caller} {
		cert, err := pki.ParseCertDER(der)
		if err != nil {
			return err
		}
		if err := (pki.Files{Dir: dir, Name: name}).Install(cert); err != nil {
			return err
		}
	}
	return nil
}

// Destroy removes the node's server and client certificates and their keys from dir.
func Destroy(dir string) error {
	return errors.Join(
		pki.Files{Dir: dir, Name: serverPair}.Remove(),
		pki.Files{Dir: dir, Name: callerPair}.Remove(),
	)
}
