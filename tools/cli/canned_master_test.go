package cli_test

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/internal/paths"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli"
)

// cannedMaster has the JSON with which a master answers. A key is a request, such as "GET /2/info",
// a field of job 7, or "log".
type cannedMaster map[string]string

const cannedPlan = `{"changed":true,"nodes":[],"warnings":[],"job":7}`

var usualAnswers = cannedMaster{
	"status": `"success"`, "opresult": `[[]]`, "progress": `[]`, "unreachable": `[]`, "error": `null`, "remaining": `[]`, "findings": `null`, "log": `[]`,

	"GET /2/info":                      `{"modify_ssh_setup":true,"rolekey":{"feature_level":14}}`,
	"GET /2/jobs":                      `[{"id":7,"ops":[{"OP_ID":"OP_CLUSTER_RENEW_CRYPTO"}]}]`,
	"GET /2/jobs/7":                    `{"id":7,"status":"running"}`,
	"GET /2/nodes":                     `[]`,
	"GET /2/nodes/node2":               `{"name":"node2"}`,
	"GET /2/nodes/node2/details":       `{"pending_host_keys":{}}`,
	"POST /2/admissions":               `{"token":"T"}`,
	"POST /2/lock/proof":               `{}`,
	"PUT /2/team":                      `{"changed":true,"job":7,"people":[],"unreachable":[],"remaining":[]}`,
	"PUT /2/administrators/eve":        `{"revoked":{"job":7}}`,
	"PUT /2/grants":                    cannedPlan,
	"POST /2/grants/confirm":           cannedPlan,
	"PUT /2/grants/values/file/f":      cannedPlan,
	"DELETE /2/grants/values/secret/s": cannedPlan,
}

func (m cannedMaster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.URL.Path != "/2/jobs/7/wait" {
		fmt.Fprint(w, cmp.Or(m[r.Method+" "+r.URL.Path], "7"))
		return
	}
	var req wire.WaitRequest
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil || req.PreviousJobInfo != nil {
		http.Error(w, `{"code":403,"message":"the job cannot be followed"}`, http.StatusForbidden)
		return
	}
	var values []string
	for _, field := range req.Fields {
		values = append(values, m[field])
	}
	fmt.Fprintf(w, `{"job_info":[%s],"log_entries":%s}`, strings.Join(values, ","), m["log"])
}

// runCommand runs a command line as a script does. @NAME stands for a file that writeInputs makes.
func (m cannedMaster) runCommand(t *testing.T, line string) (code int, stdout, stderr string) {
	t.Helper()
	at := paths.Layout{Root: t.TempDir()}
	if err := os.MkdirAll(at.RunDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(line, "@") {
		writeInputs(t, at.Root)
	}
	answers := maps.Clone(usualAnswers)
	maps.Copy(answers, m)
	rapitest.ServeUnix(t, at.MasterdSock(), answers)
	words := strings.Fields(strings.ReplaceAll(line, "@", at.Root+"/"))
	program := map[string]cli.Program{"gnt-cluster": cli.Cluster, "gnt-node": cli.Node, "gnt-job": cli.Job}[words[0]]
	var out, errs bytes.Buffer
	code = cli.Run(t.Context(), program, append(words[1:], "--root", at.Root), &out, &errs)
	return code, strings.ReplaceAll(out.String(), at.Root, "ROOT"), strings.ReplaceAll(errs.String(), at.Root, "ROOT")
}

func writeInputs(t *testing.T, dir string) {
	t.Helper()
	const key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDtqJ7zOtqQtYqOo0CpvDXNlMhV3HeJDpjrASKGLWdop"
	csr, err := x509.CreateCertificateRequest(nil, &x509.CertificateRequest{}, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"key": key, "grants": "# none", "team": "[admin.alice]\nssh_keys = ['" + key + "']",
		"csr": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: csr})),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
