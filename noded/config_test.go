package noded

import (
	"net/netip"
	"os"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/paths"
)

func loadText(t *testing.T, text string) (Config, error) {
	t.Helper()
	at := paths.Layout{Root: t.TempDir()}
	if err := os.MkdirAll(at.ConfigDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, at.NodedConfig(), []byte(text))
	return LoadConfig(at)
}

func TestConfig(t *testing.T) {
	c, err := LoadConfig(paths.Layout{Root: t.TempDir()})
	if err != nil || c.Ports != cluster.DefaultPorts || len(c.Addresses) != 0 {
		t.Errorf("no file: %+v, %v", c, err)
	}
	c, err = loadText(t, "addresses = [\"192.0.2.1\", \"2001:db8::1\"]\nlog_level = \"debug\"\n[ports]\nnoded = 9\nssh = 2222\n[ssh]\nuser = \"toor\"\nhost_keys = [\"/a.pub\"]\n")
	if err != nil || c.Ports.Noded != 9 || c.Ports.SSH != 2222 || c.Ports.Masterd != 1812 || c.SSH.User != "toor" || len(c.Addresses) != 2 || c.LogLevel.String() != "debug" {
		t.Errorf("full file: %+v, %v", c, err)
	}
	if c.bindAddress() != netip.MustParseAddr("192.0.2.1") || c.askSSHPort {
		t.Errorf("bind %s, ask %v", c.bindAddress(), c.askSSHPort)
	}
	for text, want := range map[string]string{
		"adresses = []":                               ":1: unknown key \"adresses\"",
		"\n\n[port]\nnoded = 1":                       ":3: unknown key \"port\"",
		"log_level = \"info\"\n[ssh]\n\n usr = \"x\"": ":4: unknown key \"ssh.usr\"",
		"[ports]\nuser = 1\n[ssh]\nuser = \"x\"":      ":2: unknown key \"ports.user\"",
		"ssh.sshdd = \"/x\"":                          ":1: unknown key \"ssh.sshdd\"",
		"addresses = [\"224.0.0.1\"]":                 "addresses:",
		"addresses = [\"::1\", \"::1\"]":              "twice",
		"log_level = \"loud\"":                        "log_level",
		"[ports]\nnoded = 1812":                       "one port is used twice",
		"[ports]\nnoded = 70000":                      ":2:",
		"[ssh]\nsshd = \"sshd\"":                      "not an absolute path",
		"log_level = ":                                ":1:",
		"metrics_address = \"1814\"":                  "metrics_address",
		"metrics_address = \"localhost:1814\"":        "metrics_address",
		"metrics_address = \"127.0.0.1:0\"":           "metrics_address",
	} {
		if _, err := loadText(t, text); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "noded.toml") {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}
