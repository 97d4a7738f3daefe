package people

import (
	"bytes"
	"crypto/rsa"
	"encoding/pem"
	"math/big"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/sshkeys"
	"rolekey/tools/internal/cli/clitest"
	"rolekey/tools/internal/cli/core"
)

func TestSSHKeyArguments(t *testing.T) {
	long, err := ssh.NewPublicKey(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), 4095, 1), E: 65537})
	if err != nil {
		t.Fatal(err)
	}
	line, _ := clitest.FormatPublicKey(t, sshkeys.KeyOf(long))
	putty := "---- BEGIN SSH2 PUBLIC KEY ---- \n" + strings.Fields(line)[1] + " \n---- END SSH2 PUBLIC KEY ---- \n"
	for _, arg := range []string{line, "@" + clitest.WriteFile(t, "a.pub", line), clitest.WriteFile(t, "putty", putty)} {
		if keys, err := readSSHKeys(&core.App{}, []string{arg}); err != nil || len(keys) != 1 {
			t.Errorf("%.40s: %d keys, %v", arg, len(keys), err)
		}
	}
	for text, says := range map[string]string{
		line + " a@desk" + line:         "several keys",
		line[:70] + "\n" + line[70:]:    "folded",
		`command="rrsync /srv" ` + line: "full root shell",
		"verify-required " + line:       "only for security keys",
		"no-touch-required " + line:     "only for security keys",
	} {
		if _, err := readSSHKeys(&core.App{}, []string{text}); err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "Remove them") {
			t.Errorf("%.40s: %v", text, err)
		}
	}
}

func TestCSRFiles(t *testing.T) {
	csr, private := clitest.MakeCSR(t)
	request := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: csr}))
	key := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	cert, _ := clitest.MakeWebPEM(t, time.Now().Add(time.Hour))
	for _, text := range []string{string(csr), "Certificate Request:\n  Data:\n" + request, strings.ReplaceAll(request, " CERT", " NEW CERT")} {
		if got, err := readCSR(&core.App{}, clitest.WriteFile(t, "csr", text)); err != nil || !bytes.Equal(got, csr) {
			t.Errorf("%.30q: %v", text, err)
		}
	}
	for text, says := range map[string]string{
		key + request: "private key beside the request", request + key: "private key beside the request", key: "is a private key",
		string(private): "no certificate request", request + request: "several", request[:100]: "cut off", string(cert): "not a request", "": "no certificate request",
	} {
		if got, err := readCSR(&core.App{}, clitest.WriteFile(t, "csr", text)); got != nil || err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%.30q: %v", text, err)
		}
	}
}
