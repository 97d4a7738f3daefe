package keys

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/input/usertext"
	"rolekey/masterd/rapi/wire"
	"rolekey/pki"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/cli/core"
)

// ownRAPICertificate reads and checks the server certificate that the administrator supplies with
// --rapi-certificate. It returns nil if the option is not given. It is called before the renewal
// changes anything.
func ownRAPICertificate(a *core.App, f *renewFlags) (*wire.RAPICertificate, error) {
	if f.certFile == "" {
		return nil, nil
	}

	chain, key, err := readPEM(f.certFile)
	if err != nil {
		return nil, err
	}

	if f.keyFile != "" {
		_, own, err := readPEM(f.keyFile)
		switch {
		case err != nil:
			return nil, err
		case len(key) > 0:
			return nil, core.UsageErrorf("%s already contains a key, so leave out --rapi-key", f.certFile)
		}
		key = own
	}

	switch {
	case len(chain) == 0:
		return nil, core.UsageErrorf("Unable to load X509 certificate from %s: it contains none in PEM format", f.certFile)
	case len(key) == 0:
		return nil, core.UsageErrorf("Unable to load X509 certificate from %s: "+
			"its private key is missing; add it to the file, or give its file with --rapi-key", f.certFile)
	}

	if _, err := pki.WebPair(chain, cluster.NewSecret(key), a.Now()); err != nil {
		return nil, core.UsageErrorf("Unable to load X509 certificate from %s: %v", f.certFile, err)
	}
	return &wire.RAPICertificate{Certificate: chain, Key: key}, nil
}

// readPEM reads a PEM file, and separates its blocks into the certificate chain and the private key.
func readPEM(path string) (chain, key []byte, err error) {
	text, err := usertext.ReadPEM(path, nil, apiclient.MaxPEM)
	if err != nil {
		return nil, nil, core.UsageErrorf("Unable to load X509 certificate from %s: %v", path, err)
	}

	var certs, keys bytes.Buffer
	for {
		var block *pem.Block
		block, text = pem.Decode(text)
		if block == nil {
			return certs.Bytes(), keys.Bytes(), nil
		}

		into := &certs
		if strings.HasSuffix(block.Type, "PRIVATE KEY") {
			into = &keys
		} else if block.Type != "CERTIFICATE" {
			continue // skip other blocks, such as EC PARAMETERS
		}
		if err := pem.Encode(into, block); err != nil {
			return nil, nil, fmt.Errorf("read %s: %w", path, err)
		}
	}
}
