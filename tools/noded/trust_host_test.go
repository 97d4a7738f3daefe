package noded

import (
	"bytes"
	"io"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"rolekey/cluster"
	"rolekey/pki"
	"rolekey/tools/console"
)

func tokenFor(t *testing.T, name cluster.Name) string {
	t.Helper()
	token, err := pki.NewToken(pki.TokenFields{
		Cluster: cluster.UUID{1}, Record: cluster.UUID{2}, Name: name, MapPin: cluster.Digest{3},
		Candidates: []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:1812")}, Seed: cluster.NewSecret(bytes.Repeat([]byte{4}, 32)),
	})
	if err != nil {
		t.Fatal(err)
	}
	return token.Encode()
}

// Without a terminal, a string for another machine is refused, unless --node-name confirms
// it.
func TestStringOfAnotherMachine(t *testing.T) {
	host, err := os.Hostname()
	if err != nil || anonymous(host) {
		t.Skip("this machine has no name")
	}
	const other = "another-machine.example.com"
	for _, c := range []struct{ of, given, says string }{
		{other, "", "this machine is called " + host},
		{other, other, ""},
		{other, "Another-Machine", ""},
		{other, "node3", "not for node3"},
		{other, "node_3", "character '_' is not allowed"},
		{label(host) + ".example.com", "", ""},
	} {
		err := checkTokenNode(tokenFor(t, cluster.Name(strings.ToLower(c.of))), c.given, console.Streams{In: strings.NewReader("y\n"), Err: io.Discard})
		if (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// Mail programs and people add text around a string, and change its line breaks.
func TestReadTokenOfAMail(t *testing.T) {
	token := tokenFor(t, "node2.example.com")
	half := len(token) / 2
	for name, text := range map[string]string{
		"wrapped": token[:half] + "\r\n" + token[half:] + "\r\n",
		"quoted":  "> " + token[:half] + " \n> " + token[half:] + "\n",
		"quotes":  ` "` + token + `" `,
		"marked":  "\ufeff# node2\n\n" + token,
	} {
		got, err := readToken(strings.NewReader(text), "", []string{"-"})
		if err != nil || got != token {
			t.Errorf("%s: read %d characters of %d, %v", name, len(got), len(token), err)
		}
	}
}

// What follows the token's last line is left for the next question.
func TestPastedTokenEndsWithEnter(t *testing.T) {
	token := tokenFor(t, "node2.example.com")
	for _, pasted := range []string{token, "> " + token[:40] + "\n\n> " + token[40:]} {
		typed := strings.NewReader(pasted + "\ny\n")

		got, err := readToken(&pasteReader{terminal: iotest.OneByteReader(typed)}, "", []string{"-"})
		if err != nil || got != token || typed.Len() != 2 {
			t.Errorf("got %q, %v, and %d unread bytes; want %q and 2", got, err, typed.Len(), token)
		}
	}
}
