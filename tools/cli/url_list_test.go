package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestProfileListsURLs(t *testing.T) {
	u := newAPIUser(t)
	url, cert, key := u.login[1], u.login[3], u.login[5]
	writeProfile := func(urls string) {
		text := fmt.Appendf(nil, "url = %s\ncert = %q\nkey = %q\n", urls, cert, key)
		u.must(os.WriteFile(filepath.Join(os.Getenv("XDG_CONFIG_HOME"), "rolekey", "list.toml"), text, 0o600))
	}

	for _, urls := range []string{`"https://127.0.0.1:1, ` + url + `"`, `["https://127.0.0.1:1", "` + url + `"]`} {
		writeProfile(urls)
		u.want(Cluster, "getmaster", "--profile", "list")
		u.want(Cluster, "getmaster", "--profile", "list", "--on-master")
		u.want(Cluster, "queue", "drain", "--profile", "list")
	}

	for urls, says := range map[string]string{
		`[]`: "must be set", `[1]`: "list.toml:1: ", `"` + url + `,"`: "an entry of the list is empty", `["` + url + `", "http://127.0.0.1"]`: "want https://",
	} {
		writeProfile(urls)
		u.fail(ExitFailed, says, Cluster, "getmaster", "--profile", "list")
	}
}
