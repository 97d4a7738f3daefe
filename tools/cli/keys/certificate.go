package keys

import (
	"context"
	"errors"
	"fmt"

	"rolekey/internal/input/pemfile"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/pki"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// ownCertificate is a server certificate for the remote API that the administrator supplies.
type ownCertificate struct {
	body     wire.RAPICertificate
	warnings finding.List
}

// readOwnCertificate reads and checks the files of --rapi-certificate and --rapi-key. It returns nil if
// the options are not given. It is called before the renewal changes anything.
func readOwnCertificate(ctx context.Context, a *core.App, f *renewFlags) (*ownCertificate, error) {
	if f.certFile == "" {
		return nil, nil
	}

	var pair *pki.WebPair
	blocks, err := readOwnBlocks(f)
	if err == nil {
		pair, err = pki.ParseWebPair(blocks, a.Now())
	}
	if err != nil {
		return nil, console.UsageErrorf("Unable to load X509 certificate from %s: %v", f.certFile, explainMissingPart(f, err))
	}

	names, err := fetchClusterNames(ctx, a)
	if err != nil {
		return nil, err
	}
	return &ownCertificate{
		body:     wire.RAPICertificate{Certificate: pair.Chain, Key: pair.Key.Reveal()},
		warnings: append(warnOfUnusedBlocks(blocks), warnOfOtherNames(pair.Leaf, names)...),
	}, nil
}

// readOwnBlocks returns the PEM blocks of the files of both --rapi-certificate and --rapi-key.
func readOwnBlocks(f *renewFlags) (pemfile.Blocks, error) {
	blocks, err := pemfile.Read(f.certFile, client.MaxPEM)
	if err != nil || f.keyFile == "" {
		return blocks, err
	}
	if len(blocks.SelectKeys()) > 0 {
		return nil, errors.New("it already contains a key, so leave out --rapi-key")
	}

	more, err := pemfile.Read(f.keyFile, client.MaxPEM)
	return append(blocks, more...), err
}

// explainMissingPart rewords the error for a missing certificate or key in terms of the command's
// options. It returns other errors unchanged.
func explainMissingPart(f *renewFlags, err error) error {
	switch {
	case errors.Is(err, pemfile.ErrNoCertificate):
		return errors.New("it contains none in PEM format")
	case errors.Is(err, pemfile.ErrNoKey) && f.keyFile != "":
		return fmt.Errorf("%s contains %w", f.keyFile, err)
	case errors.Is(err, pemfile.ErrNoKey):
		return errors.New("its private key is missing; add it to the file, or give its file with --rapi-key")
	}
	return err
}
