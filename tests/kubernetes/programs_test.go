package kubernetes

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

const kubernetesVersion = "1.34.3"

var errNoKubernetes = errors.New("no Kubernetes: install micromamba, or set ROLEKEY_KUBERNETES to a directory with the programs of the guide")

// findKubernetes returns the folder with the programs of the guide.
func findKubernetes() (string, error) {
	if dir := os.Getenv("ROLEKEY_KUBERNETES"); dir != "" {
		return dir, nil
	}
	prefix, err := filepath.Abs("../../.cache/kubernetes-" + kubernetesVersion)
	if err != nil {
		return "", err
	}
	if _, err = os.Stat(prefix); err != nil {
		err = fetchKubernetes(prefix)
	}
	return filepath.Join(prefix, "bin"), err
}

// fetchKubernetes installs conda-forge's packages. The folder appears when it is whole; the programs
// are static, so they can be moved.
func fetchKubernetes(prefix string) error {
	if _, err := exec.LookPath("micromamba"); err != nil {
		return errNoKubernetes
	}
	partial := prefix + ".new"
	if err := os.RemoveAll(partial); err != nil {
		return err
	}
	out, err := exec.Command("micromamba", "create", "-y", "-p", partial, "-c", "conda-forge",
		"kubernetes-server="+kubernetesVersion, "kubernetes-client="+kubernetesVersion).CombinedOutput()
	if err != nil {
		return fmt.Errorf("micromamba: %w\n%s", err, out)
	}
	return os.Rename(partial, prefix)
}

// installKubernetes copies the programs to the machines that the guide names.
func (w *world) installKubernetes(t *testing.T) {
	dir, err := findKubernetes()
	if errors.Is(err, errNoKubernetes) {
		t.Skipf("SKIP: %v", err)
	}
	check(t, err)
	for program, places := range map[string][]string{
		"kube-apiserver": {"node1"}, "kube-scheduler": {"node1"}, "kube-controller-manager": {"node1"}, "kubectl": {"node1", "node2", workstation},
	} {
		content, err := os.ReadFile(filepath.Join(dir, program))
		check(t, err)
		for _, where := range places {
			w.at[where].Write(t, "/usr/local/bin/"+program, string(content), 0o755)
		}
	}
}
