package services

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"rolekey/cluster"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// The environment variable and API versions of kubectl's credential plugin protocol.
const (
	execInfoVariable = "KUBERNETES_EXEC_INFO"
	execV1           = "client.authentication.k8s.io/v1"
	execV1Beta1      = "client.authentication.k8s.io/v1beta1"
)

// execRecheck is the longest time for which a running Kubernetes client may cache a credential before
// it must call this plugin again.
const execRecheck = time.Hour

// ExecCredential is the answer of a credential plugin to kubectl.
type ExecCredential struct {
	APIVersion string     `json:"apiVersion"`
	Kind       string     `json:"kind"`
	Status     execStatus `json:"status"`
}

type execStatus struct {
	Expiration  time.Time `json:"expirationTimestamp"`
	Certificate string    `json:"clientCertificateData"`
	Key         string    `json:"clientKeyData"`
}

// chooseExecVersion returns the version of the protocol that kubectl asks for.
func chooseExecVersion(info string) (string, error) {
	if info == "" {
		return execV1, nil
	}
	var asked ExecCredential
	if err := json.Unmarshal([]byte(info), &asked); err != nil {
		return "", console.UsageErrorf("$%s is no ExecCredential", execInfoVariable)
	}
	if asked.APIVersion != execV1 && asked.APIVersion != execV1Beta1 {
		return "", console.UsageErrorf("The kubeconfig has apiVersion %.80q for this command: want %s or %s", asked.APIVersion, execV1, execV1Beta1)
	}
	return asked.APIVersion, nil
}

func buildExecCredential(version string, c *personCredential, now time.Time) ExecCredential {
	end := now.Add(execRecheck).Truncate(time.Second)
	if c.cert.NotAfter.Before(end) {
		end = c.cert.NotAfter
	}
	return ExecCredential{version, "ExecCredential", execStatus{end.UTC(), string(c.certPEM), string(c.keyPEM)}}
}

// locateCache returns the directory in which "grants fetch --kubectl" caches the certificate if --dir
// is not given. Each combination of cluster, person and grant has its own directory.
func locateCache(a *core.App, grant string) (string, error) {
	base, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find a directory for the certificate: %w; give --dir DIR", err)
	}

	far, err := a.Remote.SelectServer()
	if err != nil {
		return "", err
	}
	login, err := filepath.Abs(far.Cert)
	if err != nil {
		return "", fmt.Errorf("find a directory for the certificate: %w", err)
	}

	id := cluster.DigestOf([]byte(a.Client.URL() + " " + login))
	return filepath.Join(base, "rolekey", fmt.Sprintf("%s-%x", grant, id[:8])), nil
}
