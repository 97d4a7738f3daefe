package people

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/input/pemfile"
	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/usertext"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// MaxCSR limits the size of a file with a certificate request.
const MaxCSR = 64 << 10

// readCSR returns the certificate request in a file, in DER. It returns no other part of the
// file, so a private key is never sent to the master.
func readCSR(a *core.App, file string) ([]byte, error) {
	data, err := usertext.ReadBytes(file, a.In, MaxCSR)
	if err != nil {
		return nil, fmt.Errorf("read certificate request: %w", err)
	}
	der, err := parseCSRFile(usertext.NameFile(file), data)
	if err != nil {
		return nil, console.UsageErrorf("%v", err)
	}
	return der, nil
}

// These errors are worded to follow a file's name, as in "FILE contains no certificate request".
var (
	errNoCSR          = errors.New("contains no certificate request: want PKCS#10 in DER, or a PEM block CERTIFICATE REQUEST")
	errCertificateCSR = errors.New("contains a certificate, not a request for one; openssl req -new -key KEY -subj /CN=NAME makes a request")
	errPrivateCSR     = errors.New("is a private key, which must stay with its owner; openssl req -new -key KEY -subj /CN=NAME makes a request from it")
	errKeyBesideCSR   = errors.New("contains a private key beside the request. The key must stay with its owner, " +
		"and was not sent; openssl req -in FILE prints the request alone")
)

// parseCSRFile extracts a certificate request from DER or PEM data and returns it as DER. Its errors
// begin with the file's name.
func parseCSRFile(name string, data []byte) ([]byte, error) {
	if _, err := x509.ParseCertificateRequest(data); err == nil {
		return data, nil
	}
	if err := checkCSRText(data); err != nil {
		return nil, fmt.Errorf("%s %w", name, err)
	}

	blocks, err := pemfile.Parse(name, data)
	if err != nil {
		return nil, err
	}
	_, certErr := blocks.ParseCertificates()
	requests := slices.DeleteFunc(blocks, func(b pemfile.Block) bool { return !strings.HasSuffix(b.Type, "CERTIFICATE REQUEST") })
	switch {
	case len(requests) > 1:
		return nil, fmt.Errorf("%s: the file contains several certificate requests: give one", requests[1].Locate())
	case len(requests) == 0 && certErr == nil:
		return nil, fmt.Errorf("%s %w", name, errCertificateCSR)
	case len(requests) == 0:
		return nil, fmt.Errorf("%s %w", name, errNoCSR)
	}

	if _, err := x509.ParseCertificateRequest(requests[0].Bytes); err != nil {
		return nil, fmt.Errorf("%s: the certificate request that begins here is cut off or damaged", requests[0].Locate())
	}
	return requests[0].Bytes, nil
}

// checkCSRText returns an error if data is not text, or contains a private key, even a damaged one.
func checkCSRText(data []byte) error {
	if _, err := x509.ParseCertificate(data); err == nil {
		return errCertificateCSR
	}

	text, err := usertext.Decode(data)
	switch {
	case err != nil:
		return errNoCSR
	case !pubkeys.IsPrivate(usertext.Trim(text)):
		return nil
	case strings.Contains(string(text), "CERTIFICATE REQUEST-----"):
		return errKeyBesideCSR
	}
	return errPrivateCSR
}
