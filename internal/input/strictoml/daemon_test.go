package strictoml

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDaemonFile(t *testing.T) {
	for text, want := range map[string]string{
		"addresses = ['::1']":                       "<nil> []",
		"Addresses = []\naddresses = []":            `:2: "addresses" and "Addresses" are the same key`,
		"\naddresses = ['192.0.2.11/24']":           `:2: addresses: "192.0.2.11/24" has the length of a network; write "192.0.2.11"`,
		"addresses = ['node1']":                     "is no IP address",
		"ssh = [22, 2222]":                          "a list; want one number",
		"\ufeffssh = 22\n\ufeffaddresses = ['::1']": "<nil> []",
	} {
		path := filepath.Join(t.TempDir(), "noded.toml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var file struct {
			Addresses Addresses `toml:"addresses"`
			SSH       uint16    `toml:"ssh"`
		}
		if got := fmt.Sprint(DecodeFile(path, &file), ListWarnings(path)); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

func TestLinkWithoutTarget(t *testing.T) {
	path := filepath.Join(t.TempDir(), "noded.toml")
	if got := ListWarnings(path); got != nil {
		t.Errorf("without a file: %q", got)
	}
	if err := os.Symlink("gone", path); err != nil || len(ListWarnings(path)) != 1 {
		t.Errorf("%q, %v", ListWarnings(path), err)
	}
}
