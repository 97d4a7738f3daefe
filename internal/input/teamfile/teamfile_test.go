package teamfile

import (
	"encoding/base64"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"golang.org/x/crypto/ssh"
)

//testsum:norace the package starts no goroutines

const ageKey = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"

var (
	plainKey = ssh.KeyAlgoED25519 + " " + base64.StdEncoding.EncodeToString(ssh.Marshal(struct{ Type, Key string }{ssh.KeyAlgoED25519, strings.Repeat("k", 32)}))
	tokenKey = ssh.KeyAlgoSKED25519 + " " + base64.StdEncoding.EncodeToString(ssh.Marshal(struct{ Type, Key, App string }{ssh.KeyAlgoSKED25519, strings.Repeat("t", 32), "ssh:"}))

	sample = `[admin.alice]
ssh_keys = [
  "` + plainKey + ` alice \"ä\" \\ desk",
  "no-touch-required,verify-required ` + tokenKey + `",
]
recipient = "` + ageKey + `"

[admin."dana.k"]
on = ["tag:db"]
from = ["node:bastion", "192.0.2.0/24"]
until = 2027-03-01

[admin.carol]
`
)

func mustParse(t *testing.T, text string) *File {
	t.Helper()
	f, err := Parse("team.toml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestFormsOfTheSameFile(t *testing.T) {
	wide := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(sample)) {
		wide = append(wide, byte(u), byte(u>>8))
	}
	for name, text := range map[string]string{
		"as exported": sample,
		"Windows":     "\ufeff" + strings.ReplaceAll(sample, "\n", "\r\n"),
		"UTF-16":      string(wide),
		"indented":    "# our team\n[admin]\n" + strings.ReplaceAll(sample, "\n", " \n\t"),
		"quoted date": strings.Replace(sample, "2027-03-01", `"2027-03-01"`, 1),
	} {
		if got := Format(mustParse(t, text).People); got != sample {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}

func TestTimesAreInUTC(t *testing.T) {
	for text, want := range map[string]string{
		"2027-03-01":                "2027-03-01T00:00:00Z",
		"2027-03-01 18:00:00":       "2027-03-01T18:00:00Z",
		`"2027-03-01 18:00"`:        "2027-03-01T18:00:00Z",
		"2027-03-01T18:00:00+01:00": "2027-03-01T17:00:00Z",
		"1970-01-01":                "2000-01-02T00:00:00Z",
		"0001-01-01":                "2000-01-02T00:00:00Z",
		`"never"`:                   "0001-01-01T00:00:00Z",
	} {
		if got := mustParse(t, "[admin.a]\nuntil = "+text).People[0].Until.Format(time.RFC3339); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
	east := time.Date(2027, 3, 1, 0, 0, 0, 0, time.FixedZone("date-local", 9*3600))
	if got, err := parseUntil(east); err != nil || got.Format(time.RFC3339) != "2027-03-01T00:00:00Z" {
		t.Errorf("on a machine in another zone: %s, %v", got, err)
	}
}

func TestErrorsNameTheLine(t *testing.T) {
	const secret = "AGE-SECRET-KEY-1QQQQSECRET"
	for _, c := range []struct{ text, want string }{
		{"", "team.toml: the file lists nobody"},
		{"# nobody\n[admin]\n", "team.toml: the file lists nobody"},
		{"\n[admins.a]", "team.toml:2: unknown key"},
		{"\n[[admin.a]]", "team.toml:2: admin.a is no table"},
		{"\nadmin = 1", "team.toml:2: admin is no table"},
		{"\n[admin.john.doe]", `team.toml:2: unknown table admin.john.doe: a name with a dot needs quotes, as in [admin."john.doe"]`},
		{"[admin.a.b.c]", `as in [admin."a.b.c"]`},
		{"[admin.a]\nssh_key = []", `team.toml:2: unknown key "admin.a.ssh_key"`},
		{"[admin.a]\n[admin.a]", "team.toml:2: "},
		{"[admin.a]\n<<<<<<< HEAD", "team.toml:2: "},
		{"[admin.a]\nssh_keys = 'x'", "team.toml:2: admin.a.ssh_keys: want a list"},
		{"[admin.a]\nssh_keys = [\n'" + plainKey + "',\n# 'ssh-ed25519 AAAA'\n'ssh-ed25519 AAAB']", "team.toml:5: admin.a.ssh_keys[2]: "},
		{"[admin.a]\nssh_keys = [\n'" + plainKey + "',\n'" + plainKey[:40] + "']", "team.toml:4: admin.a.ssh_keys[2]: "},
		{"[admin.a]\nssh_keys = ['command=\"x\" " + plainKey + "']", "team.toml:2: admin.a.ssh_keys[1]: options before the key"},
		{"[admin.ops]\n[admin.alice@example.com]", `team.toml:2: this name needs quotes, as in [admin."alice@example.com"]`},
		{"[admin.ops]\n[admin.josé]", "team.toml:2: this name needs quotes"},
		{"[admin.a]\nssh_keys = [\n\"" + plainKey + ` corp\nina@PC"]`, "team.toml:3: admin.a.ssh_keys[1]: the text has a line break"},
		{"[admin.a]\nssh_keys = [\"" + plainKey + ` corp\alice@PC"]`, "use single quotes"},
		{"[admin.a]\nssh_keys = [\"" + plainKey + "”]\n", "typographic quote"},
		{"admin:\n  alice:\n", "team.toml:1: the file must be TOML"},
		{"```toml\n[admin.a]\n```", "team.toml:1: the file must be TOML"},
		{plainKey, "team.toml:1: the file must be TOML"},
		{"[admin.a]\nssh_keys = ['from=\"10.0.0.0/8\" " + plainKey + "']", "the person's key from replaces from="},
		{"[admin.a]\nssh_keys = \"\"\"\nx\ny\n\"\"\"", "team.toml:2: admin.a.ssh_keys: want a list"},
		{"[admin.a]\non = []\n[admin.b]\non = []", "\nteam.toml:4: admin.b.on: "},
		{"[admin.a]\non = []", "team.toml:2: admin.a.on: the list is empty"},
		{"[admin.a]\nfrom = [1]", "team.toml:2: admin.a.from: want a list"},
		{"[admin.a]\nuntil = '90d'", "team.toml:2: admin.a.until: a duration would mean"},
		{"[admin.a]\nuntil = '01/03/2027'", "team.toml:2: admin.a.until: want a date"},
		{"[admin.a]\nuntil = 18:00:00", "team.toml:2: admin.a.until: want a date"},
		{"[admin.a]\nuntil = 9999-12-31", "team.toml:2: admin.a.until: want a time before"},
		{"[admin.a]\nrecipient = ''", "team.toml:2: admin.a.recipient: "},
		{"[admin.a]\nrecipient = " + secret, "team.toml:2: this is a private key"},
		{"[admin.a]\n# " + secret, "team.toml:2: this is a private key"},
		{"[admin.a]\nrecipient = \"\\u0041" + secret[1:] + `"`, "this is a private key"},
		{"[admin.a]\nssh_keys = ['''\n-----BEGIN OPENSSH PRIVATE KEY-----\nQQQQSECRET''']", "team.toml:3: this is a private key"},
	} {
		_, err := Parse("team.toml", []byte(c.text))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "QQQQSECRET") {
			t.Errorf("%q: %v, want %s", c.text, err, c.want)
		}
	}
}

func TestEscapeInCommentIsAWarning(t *testing.T) {
	f := mustParse(t, "[admin.a]\nssh_keys = [\""+plainKey+` corp\bob@PC"]`)
	if len(f.Warnings) != 1 || !strings.HasPrefix(f.Warnings[0], "team.toml:2: admin.a.ssh_keys[1]: ") || mustParse(t, sample).Warnings != nil {
		t.Errorf("%q", f.Warnings)
	}
}

func TestLocate(t *testing.T) {
	f := mustParse(t, sample)
	for message, want := range map[string]string{
		"admin.alice.ssh_keys[2]: no": "team.toml:4",
		`admin."dana.k".from: no`:     "team.toml:10",
		"admin.carol.until: no":       "team.toml:13",
		"admin.carol: no":             "team.toml:13",
		"Nobody would have a key":     "team.toml",
	} {
		if got := f.Locate(message); got != want {
			t.Errorf("%s: %s, want %s", message, got, want)
		}
	}
}

// FuzzParse: a text is refused with its path, or says the same when it is written again.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{sample, "admin = {a = {until = 2027-03-01T18:00:00.5+01:00}}", "admin.a.on = ['']", "[[admin]]\na.b = 1", "[admin.\"\\u001b\"]\nfrom.x = 1"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		first, err := Parse("f", text)
		if err != nil {
			if !strings.HasPrefix(err.Error(), "f:") || strings.Contains(err.Error(), "\x1b") {
				t.Errorf("error %q", err)
			}
			return
		}
		again, err := Parse("f", []byte(Format(first.People)))
		if err != nil || !reflect.DeepEqual(first.People, again.People) {
			t.Errorf("%v:\n%s", err, Format(first.People))
		}
	})
}
