package services

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"rolekey/tests/harness/suite"
)

// run runs a program in a folder and returns its output.
func run(t *testing.T, dir, program string, args ...string) (string, error) {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		suite.ReportMissing(t, "%v", err)
	}
	cmd := exec.Command(path, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func write(t *testing.T, dir, name string, text []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestOpenSSLChecksRevocation: OpenSSL accepts certificates of every root of an authority, and
// refuses those that were revoked. Clocks may be an hour slow.
func TestOpenSSLChecksRevocation(t *testing.T) {
	dir := t.TempDir()
	roots := []*Root{newTestRoot(t), newTestRoot(t)}
	var certs, lists [][]byte
	for _, r := range roots {
		certs = append(certs, r.Cert.Raw)
		lists = append(lists, must(r.CRL(revoked(serial(2), serial(3)), time.Time{}))(t))
	}
	write(t, dir, "ca.pem", PEM(PEMCertificate, certs...))
	write(t, dir, "crl.pem", PEM(PEMCRL, lists...))
	verify := func(at time.Time, purpose string) (string, error) {
		return run(t, dir, "openssl", "verify", "-x509_strict", "-crl_check_all", "-attime", strconv.FormatInt(at.Unix(), 10),
			"-no-CApath", "-no-CAstore", "-CAfile", "ca.pem", "-CRLfile", "crl.pem", "-purpose", purpose, "cert.pem")
	}
	for i, r := range roots {
		q, _ := request(t)
		write(t, dir, "cert.pem", PEM(PEMCertificate, must(r.Issue(q, testNow))(t)))
		for _, purpose := range []string{"sslserver", "sslclient"} {
			for _, at := range []time.Time{testNow, testNow.Add(-59 * time.Minute), testNow.Add(29 * 24 * time.Hour)} {
				if out, err := verify(at, purpose); err != nil {
					t.Errorf("root %d, %s at %s: %v: %s", i, purpose, at, err, out)
				}
			}
		}
		q.Serial = serial(3)
		write(t, dir, "cert.pem", PEM(PEMCertificate, must(r.Issue(q, testNow))(t)))
		if out, err := verify(testNow, "sslserver"); err == nil || !strings.Contains(out, "revoked") {
			t.Errorf("root %d, a revoked certificate: %v: %s", i, err, out)
		}
	}
}

// TestOpenSSLReadsEmptyList: a list without entries must leave the field out (RFC 5280 §5.1.2.6).
func TestOpenSSLReadsEmptyList(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "crl.pem", PEM(PEMCRL, must(newTestRoot(t).CRL(revoked(), time.Time{}))(t)))
	if out, err := run(t, dir, "openssl", "crl", "-in", "crl.pem", "-noout", "-text"); err != nil || !strings.Contains(out, "No Revoked Certificates") || !strings.Contains(out, "Version 2") {
		t.Errorf("%v: %s", err, out)
	}
}

func pkcs12File(t *testing.T) (file []byte, key crypto.Signer) {
	t.Helper()
	old, root := newTestRoot(t), newTestRoot(t)
	q, key := request(t)
	cert := must(root.Issue(q, testNow))(t)
	roots := [][]byte{root.Cert.Raw, old.Cert.Raw}
	file = must(PKCS12(key, cert, roots))(t)
	if !bytes.Equal(file, must(PKCS12(key, cert, roots))(t)) {
		t.Error("the same content gives another file")
	}
	return file, key
}

func TestOpenSSLReadsPKCS12(t *testing.T) {
	dir := t.TempDir()
	file, key := pkcs12File(t)
	write(t, dir, "both.p12", file)
	out, err := run(t, dir, "openssl", "pkcs12", "-in", "both.p12", "-nodes", "-passin", "pass:"+PKCS12Password)
	if err != nil || strings.Count(out, "BEGIN CERTIFICATE") != 3 || !strings.Contains(out, string(must(KeyPEM(key))(t))) {
		t.Errorf("%v: %d certificates", err, strings.Count(out, "BEGIN CERTIFICATE"))
	}
}

func TestJavaReadsPKCS12(t *testing.T) {
	dir := t.TempDir()
	file, _ := pkcs12File(t)
	write(t, dir, "both.p12", file)
	out, err := run(t, dir, "keytool", "-J-Xshare:auto", "-list", "-v", "-keystore", "both.p12", "-storepass", PKCS12Password)
	if err != nil || !strings.Contains(out, "PrivateKeyEntry") || !strings.Contains(out, "chain length: 2") {
		t.Errorf("%v: %s", err, out)
	}
}

// FuzzParse: whatever a node or the master gets as a certificate or list gives an error, not a
// crash, unless it is right.
func FuzzParse(f *testing.F) {
	root := newTestRoot(f)
	q, key := request(f)
	cert, crl := must(root.Issue(q, testNow))(f), must(root.CRL(revoked(serial(1)), time.Time{}))(f)
	f.Add(cert)
	f.Add(crl)
	f.Add(root.Cert.Raw)
	f.Fuzz(func(t *testing.T, der []byte) {
		if Check(der, root.Cert.Raw, key.Public(), q, testNow) == nil && !sameTBS(der, cert) {
			t.Error("another certificate was accepted")
		}
		if CheckCRL(der, root.Cert.Raw, revoked(serial(1))) == nil && !bytes.Contains(der, must(x509.ParseRevocationList(crl))(t).RawTBSRevocationList) {
			t.Error("another list was accepted")
		}
		_, _ = parseRoot(der)
	})
}

func sameTBS(a, b []byte) bool {
	x, err := x509.ParseCertificate(a)
	y, err2 := x509.ParseCertificate(b)
	return err == nil && err2 == nil && bytes.Equal(x.RawTBSCertificate, y.RawTBSCertificate)
}
