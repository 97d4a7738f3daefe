package pemfile

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func encode(blockType string, content []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: blockType, Bytes: content}))
}

type sample struct {
	cert            *x509.Certificate
	key             crypto.Signer
	certPEM, keyPEM string
}

// issue makes a certificate, which is self-signed if issuer is nil.
func issue(name string, issuer *sample) *sample {
	s := &sample{key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))}
	s.cert = &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true}
	if issuer == nil {
		issuer = s
	}
	s.cert = must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, s.cert, issuer.cert, s.key.Public(), issuer.key))))
	s.certPEM = encode("CERTIFICATE", s.cert.Raw)
	s.keyPEM = encode("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(s.key)))
	return s
}

var (
	root    = issue("root", nil)
	issuing = issue("issuing", root)
	leaf    = issue("leaf", issuing)
)

// readChain returns the common names of the chain in text.
func readChain(text string) (string, error) {
	blocks, err := Parse("f.pem", []byte(text))
	if err != nil {
		return "", err
	}
	pair, err := ParsePair(blocks, blocks)
	if err != nil {
		return "", err
	}

	var names []string
	for _, cert := range pair.Chain {
		names = append(names, cert.Subject.CommonName)
	}
	return strings.Join(names, " "), nil
}

func TestAcceptedForms(t *testing.T) {
	parts := []string{leaf.keyPEM, leaf.certPEM, issuing.certPEM, root.certPEM}
	whole := strings.Join(parts, "")
	forms := map[string]string{
		"no final line break": strings.TrimSpace(whole),
		"Windows":             "\ufeff" + strings.ReplaceAll(whole, "\n", "\r\n"),
		"indented":            strings.ReplaceAll(whole, "\n", " \n\t"),
		"empty lines":         strings.ReplaceAll(whole, "\n", "\n\n"),
		"text between":        strings.Join(parts, "---\nBag Attributes\nsubject=CN = FRONT-ENDS\n----- END of it -----\n"+strings.Repeat("0f", 32)+"\n"),
		"other types":         encode("EC PARAMETERS", []byte{6}) + whole + encode("X509 CRL", []byte{1}),
		"commented out":       whole + "#" + strings.ReplaceAll(issue("old", nil).certPEM, "\n", "\n# "),
		"repeated":            whole + whole,
		"old label":           strings.ReplaceAll(whole, " CERTIFICATE", " X509 CERTIFICATE"),
		"SEC 1 key":           encode("EC PRIVATE KEY", must(x509.MarshalECPrivateKey(leaf.key.(*ecdsa.PrivateKey)))) + strings.Join(parts[1:], ""),
	}
	for n := range 24 {
		rest, text := slices.Clone(parts), ""
		for k := n; len(rest) > 0; {
			i := k % len(rest)
			k /= len(rest)
			text += rest[i]
			rest = slices.Delete(rest, i, i+1)
		}
		forms[fmt.Sprint("order ", n)] = text
	}

	for name, text := range forms {
		if got, err := readChain(text); got != "leaf issuing root" {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

func TestUnrelatedCertificateComesLast(t *testing.T) {
	namesake := issue("issuing", nil)
	got, err := readChain(namesake.certPEM + root.certPEM + issuing.certPEM + leaf.certPEM + leaf.keyPEM)
	if want := "leaf issuing root issuing"; got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestRefusalNamesLineAndCause(t *testing.T) {
	head, cert := leaf.certPEM, issuing.certPEM
	lines := slices.Collect(strings.Lines(cert))
	last := len(lines)
	legacy := strings.Replace(encode("EC PRIVATE KEY", []byte("x")), "\n", "\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\n", 1)
	for name, c := range map[string]struct {
		text string // follows head
		line int    // within text
		says string
	}{
		"joined":              {strings.TrimSpace(cert) + root.certPEM, last, "joined on one line"},
		"stray bytes":         {"x" + cert, 1, "damaged boundary"},
		"byte order mark":     {"\ufeff" + cert, 1, "invisible"},
		"four hyphens":        {cert[1:], 1, "damaged boundary"},
		"short END":           {cert[:len(cert)-2] + "\n", last, "damaged boundary"},
		"dashes":              {strings.ReplaceAll(cert, "-----", "\u2014\u2013"), 1, "damaged boundary"},
		"quoted":              {"> " + strings.ReplaceAll(cert, "\n", "\n> "), 1, "damaged boundary"},
		"one line":            {strings.ReplaceAll(cert, "\n", " "), 1, "damaged boundary"},
		"no BEGIN":            {strings.Join(lines[1:], ""), 1, "BEGIN line is missing"},
		"no boundaries":       {strings.Join(lines[1:last-1], ""), 1, "BEGIN line is missing"},
		"only END":            {lines[last-1], 1, "BEGIN line is missing"},
		"no END":              {strings.Join(lines[:last-1], "") + root.certPEM, 1, "cut off"},
		"cut off":             {cert[:100], 1, "cut off"},
		"other END":           {strings.Replace(cert, "END CERTIFICATE", "END X", 1), last, "another type"},
		"not base64":          {strings.Replace(cert, lines[2], "!"+lines[2], 1), 3, "not base64"},
		"lost character":      {strings.Replace(cert, lines[2], lines[2][1:], 1), 1, "characters are missing"},
		"lost line":           {strings.Replace(cert, lines[2], "", 1), 1, "certificate that begins here is damaged"},
		"DER appended":        {"0\x82\x00", 1, "binary"},
		"encrypted PKCS #8":   {encode("ENCRYPTED PRIVATE KEY", []byte("x")), 1, "passphrase"},
		"encrypted, old form": {legacy, 1, "passphrase"},
		"SSH key":             {encode("OPENSSH PRIVATE KEY", []byte("x")), 1, "for SSH"},
		"damaged key":         {encode("PRIVATE KEY", []byte("x")), 1, "key that begins here is damaged"},
		"other key":           {root.keyPEM, 1, "do not belong together"},
		"other RSA key":       {encode("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(must(rsa.GenerateKey(rand.Reader, 1024)))), 1, "do not belong together"},
		"two keys":            {leaf.keyPEM + root.keyPEM, strings.Count(leaf.keyPEM, "\n") + 1, "second private key"},
	} {
		_, err := readChain(head + c.text)
		got, place := fmt.Sprint(err), fmt.Sprintf("f.pem, line %d: ", strings.Count(head, "\n")+c.line)
		if !strings.HasPrefix(got, place) || !strings.Contains(got, c.says) {
			t.Errorf("%s: got %q, want %q and %q", name, got, place, c.says)
		}
	}

	if _, err := Parse("f.der", leaf.cert.Raw); !strings.Contains(fmt.Sprint(err), "in DER") {
		t.Errorf("DER: got %v", err)
	}
}

// checkEdit replaces cut bytes of a file with insert. Unless the result is refused, it must still have
// every block that the edit has not removed or commented out.
func checkEdit(t *testing.T, at, cut int, insert string) {
	parts := []string{leaf.keyPEM, leaf.certPEM, issuing.certPEM, root.certPEM}
	whole := strings.Join(parts, "")
	at %= len(whole) + 1
	text := whole[:at] + insert + whole[min(at+cut, len(whole)):]

	blocks, err := Parse("", []byte(text))
	if err == nil && len(blocks) < len(parts) {
		// An edit that removes both boundaries between two blocks merges them, and damages the first.
		_, err = ParsePair(blocks, blocks)
		if err == nil {
			t.Fatalf("%d blocks of %d are read from:\n%s", len(blocks), len(parts), text)
		}
	}
	for line := range strings.Lines(leaf.keyPEM) {
		if len(line) > 40 && strings.Contains(fmt.Sprint(err), line[20:40]) {
			t.Fatalf("the error has a part of the key: %v", err)
		}
	}
}

func TestNoEditDropsABlock(t *testing.T) {
	for at := range len(leaf.keyPEM + leaf.certPEM + issuing.certPEM + root.certPEM) {
		for _, cut := range []int{1, 28} {
			checkEdit(t, at, cut, "")
		}
		for _, insert := range []string{"\n", "#", "-"} {
			checkEdit(t, at, 0, insert)
		}
	}
}

func FuzzNoEditDropsABlock(f *testing.F) {
	f.Add(uint16(240), uint8(1), "")
	f.Add(uint16(0), uint8(5), "\ufeff")
	f.Fuzz(func(t *testing.T, at uint16, cut uint8, insert string) {
		checkEdit(t, int(at), int(cut%128), insert) // too few bytes to remove a whole block
	})
}

// FuzzParse checks that an accepted text yields one block for each BEGIN outside of a comment.
func FuzzParse(f *testing.F) {
	f.Add([]byte("text\n" + encode("A", []byte("a")) + "# -----BEGIN B-----\n" + encode("B C", nil)))
	f.Fuzz(func(t *testing.T, data []byte) {
		blocks, err := Parse("", data)
		if err != nil || bytes.ContainsFunc(data, func(r rune) bool { return r > '~' || (r < ' ' && r != '\n') }) {
			return
		}

		want := 0
		for line := range bytes.Lines(data) {
			if line = bytes.TrimSpace(line); bytes.Contains(line, []byte("-----BEGIN ")) && line[0] != '#' {
				want++
			}
		}
		if len(blocks) != want {
			t.Errorf("got %d blocks, want %d", len(blocks), want)
		}
	})
}
