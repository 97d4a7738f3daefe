package rapi_test

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// curl must show the refusal of a request whose body it is still sending.
func TestCurlGetsRefusalOfLargeBody(t *testing.T) {
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("curl is not installed")
	}

	file := filepath.Join(t.TempDir(), "body")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(file, 100<<20); err != nil {
		t.Fatal(err)
	}

	w := newWeb(t, newBench(t, 1))
	for _, protocol := range []string{"--http1.1", "--http2"} {
		for _, header := range []string{"Expect:", "Expect: 100-continue", "Transfer-Encoding: chunked"} {
			for user, want := range map[string]string{
				"admin:secretpw": `"code":413,"message":"Request body over 65536 bytes"`,
				"reader:readpw":  `"code":403`,
				"":               `"code":401`,
			} {
				args := []string{"-q", "-sSk", "--noproxy", "*", protocol, "-H", header, "-H", "Content-Type: application/json", "-T", file}
				if user != "" {
					args = append(args, "-u", user)
				}

				out, err := exec.CommandContext(t.Context(), "curl", append(args, "https://"+w.addr+"/2/modify")...).CombinedOutput()
				if err != nil || !strings.Contains(string(out), want) {
					t.Errorf("%s, %q, user %q: got %v and %q, want %s", protocol, header, user, err, out, want)
				}
			}
		}
	}
}

// Many HTTP/1.1 clients, such as Python's, read the answer only after they have sent the whole body.
func TestRefusedBodyIsReadOnlyAfterLogin(t *testing.T) {
	const size = 100 << 20
	w := newWeb(t, newBench(t, 1))
	upload := func(header string) (*bufio.Reader, error) {
		c := w.dial()
		t.Cleanup(func() { c.Close() })
		head := fmt.Sprintf("PUT /2/modify HTTP/1.1\r\nHost: x\r\n%sContent-Length: %d\r\n\r\n", header, size)
		_, err := c.Write(append([]byte(head), make([]byte, size)...))
		return bufio.NewReader(c), err
	}

	in, err := upload(login("admin:secretpw"))
	if err != nil {
		t.Fatalf("with a login: got %v, want the whole body to be taken", err)
	}
	if got, err := http.ReadResponse(in, nil); err != nil || got.StatusCode != http.StatusRequestEntityTooLarge {
		t.Errorf("with a login: got %v, %v; want status 413", got, err)
	}

	if _, err := upload(""); err == nil {
		t.Error("without a login: the whole body was taken, want the connection to be closed")
	}
}
