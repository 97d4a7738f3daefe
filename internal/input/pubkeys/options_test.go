package pubkeys

import (
	"encoding/base64"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
)

func TestParseOptions(t *testing.T) {
	point := strings.Repeat("k", 32)
	plain := ssh.KeyAlgoED25519 + " " + base64.StdEncoding.EncodeToString(ssh.Marshal(struct{ Type, Key string }{ssh.KeyAlgoED25519, point}))
	token := ssh.KeyAlgoSKED25519 + " " + base64.StdEncoding.EncodeToString(ssh.Marshal(struct{ Type, Key, App string }{ssh.KeyAlgoSKED25519, point, "ssh:"}))
	for _, c := range []struct{ line, want, says string }{
		{plain, "", ""},
		{token, "", ""},
		{"verify-required " + token + " a@desk", "verify-required", ""},
		{"Verify-Required,no-touch-required " + token, "no-touch-required,verify-required", ""},
		{"verify-required " + plain, "", "only for security keys"},
		{"no-touch-required " + plain, "", "only for security keys"},
		{`verify-required,from="192.0.2.1" ` + token, "", "--from replaces from="},
		{`verify-required="no" ` + token, "", "would have no effect"},
		{"no-verify-required " + token, "", "not taken over"},
	} {
		k, err := ParseOne([]byte(c.line))
		if err != nil {
			t.Fatal(err)
		}
		o, err := k.ParseOptions()
		if o.String() != c.want || (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%.40s: %q, %v", c.line, o, err)
		}
	}
}
