package people

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/usertext"
	"rolekey/tools/internal/cli/core"
)

// MaxCSR limits the size of a file with a certificate request.
const MaxCSR = 64 << 10

// readCSR returns the certificate request in a file, in DER. It returns no other part of the
// file, so a private key is never sent to the master.
func readCSR(a *core.App, file string) ([]byte, error) {
	data, err := usertext.ReadBytes(file, a.OpenInput(), MaxCSR)
	if err != nil {
		return nil, fmt.Errorf("read certificate request: %w", err)
	}
	der, err := parseCSRFile(data)
	if err != nil {
		return nil, core.UsageErrorf("%s %v", usertext.NameFile(file), err)
	}
	return der, nil
}

var (
	errNoCSR          = errors.New("contains no certificate request: want PKCS#10 in DER, or a PEM block CERTIFICATE REQUEST")
	errCertificateCSR = errors.New("contains a certificate, not a request for one; openssl req -new -key KEY -subj /CN=NAME makes a request")
	errPrivateCSR     = errors.New("is a private key, which must stay with its owner; openssl req -new -key KEY -subj /CN=NAME makes a request from it")
)

// parseCSRFile extracts a certificate request from DER or PEM data and returns it as DER. Its error
// messages are worded to follow the file's name, as in "FILE contains no certificate request".
func parseCSRFile(data []byte) ([]byte, error) {
	if _, err := x509.ParseCertificateRequest(data); err == nil {
		return data, nil
	}
	if _, err := x509.ParseCertificate(data); err == nil {
		return nil, errCertificateCSR
	}

	text, err := usertext.Decode(data)
	if err != nil {
		return nil, errNoCSR
	}

	text = usertext.Trim(text)
	// A complete request contains this marker twice, in its BEGIN and END lines.
	begun := strings.Count(string(text), "CERTIFICATE REQUEST-----")
	switch private := pubkeys.IsPrivate(text); {
	case private && begun > 0:
		return nil, errors.New("contains a private key beside the request. The key must stay with its owner, " +
			"and was not sent; openssl req -in FILE prints the request alone")
	case private:
		return nil, errPrivateCSR
	case begun > 2:
		return nil, errors.New("contains several certificate requests: give one")
	}

	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, "CERTIFICATE REQUEST") {
			return block.Bytes, nil
		}
	}

	switch {
	case begun > 0:
		return nil, errors.New("contains a certificate request that is cut off or damaged")
	case strings.Contains(string(text), "BEGIN CERTIFICATE-----"):
		return nil, errCertificateCSR
	}
	return nil, errNoCSR
}
