package kubernetes

import (
	"strings"
	"testing"
	"time"
)

const (
	asKubelet = "kubectl --kubeconfig /etc/kubernetes/kubelet.conf "
	getNodes  = "kubectl get nodes"
)

// setUpKubernetes follows the steps that need its programs.
func (w *world) setUpKubernetes(t *testing.T) {
	w.installKubernetes(t)
	w.followSection(t, sectionServer)
	w.followSection(t, sectionWorkers)
	w.admitAlice(t)
	w.hasKubernetes = true
	own, _ := w.readCertificates(t, holder{"node1", "apiserver"})
	for _, name := range []string{"kubernetes", "kubernetes.default", "kubernetes.default.svc.cluster.local"} {
		check(t, own.VerifyHostname(name))
	}

	w.wantFailure(t, "node2", "sed s/node2/node3/ node.yaml | "+asKubelet+"create --validate=false -f -", `node "node2.example.com" is not allowed to modify node "node3.example.com"`)
	w.wantFailure(t, "node2", asKubelet+"get secrets", "Forbidden")
	w.wantFailure(t, workstation, "kubectl delete node node2.example.com", `User "alice" cannot delete`)
	w.wantMembersAnswer(t, w.copyCredential(t, holder{"node2", "kubelet"}), refusedRoot)
	w.at["node1"].Await(t, "kubectl create serviceaccount robot")
	w.must(t, "node1", "kubectl create token robot --duration 2h >robot.token")
}

// admitAlice also carries the two files that she and root send each other.
func (w *world) admitAlice(t *testing.T) {
	for _, a := range listActions(t, sectionAlice) {
		w.followAction(t, a)
		switch {
		case strings.HasSuffix(a.Command, "-out alice.csr"):
			w.must(t, "node1", "cat >alice.csr", w.must(t, workstation, "cat alice.csr"))
		case strings.HasSuffix(a.Command, ">alice.pem"):
			w.must(t, workstation, "cat >.config/rolekey/alice.pem", w.must(t, "node1", "cat alice.pem"))
		}
	}
}

// wantClientsWork checks the kubelet's files, and a token from before all changes.
func (w *world) wantClientsWork(t *testing.T) {
	t.Helper()
	w.must(t, "node2", asKubelet+"get node node2.example.com")
	got := w.must(t, "node1", formatWhoami("robot.token"))
	if !strings.Contains(got, "system:serviceaccount:default:robot") {
		t.Errorf("the token belongs to:\n%s", got)
	}
}

// revokeClient takes etcd away from node2's root.
func (w *world) revokeClient(t *testing.T) {
	copied, began := w.copyCredential(t, holder{"node2", "etcdctl"}), time.Now()
	w.wantMembersAnswer(t, copied, accepted)
	w.followAction(t, listActions(t, sectionRevoke)[0])
	for _, name := range members {
		if answer := w.wantAnswer(t, locateMember(name), copied, "Verification: OK"); strings.Contains(answer, "HTTP/") {
			t.Errorf("%s answers the revoked client:\n%s", name, answer)
		}
		awaitCondition(t, func() string {
			if !strings.Contains(w.listRefusals(t, name, began), "revoked") {
				return name + " does not say that the certificate is revoked"
			}
			return ""
		})
	}
	w.awaitUnits(t)
	w.wantAllServed(t)
	w.wantRestarts(t, began, 0)
}

// removeAlice also shows the limit that the guide names: a copy of her certificate still works.
func (w *world) removeAlice(t *testing.T) {
	if !w.hasKubernetes {
		t.Skip("SKIP: needs Kubernetes")
	}
	w.must(t, workstation, getNodes)
	copied := w.saveCredential(t, w.must(t, workstation, "cat .kube/prod/both.pem"))
	w.followAction(t, listActions(t, sectionRevoke)[1])
	w.wantFailure(t, workstation, getNodes, "getting credentials")
	w.wantFailure(t, workstation, "/usr/sbin/gnt-cluster --profile prod grants fetch kubectl --dir again", "certificate")
	w.must(t, workstation, "test ! -e again/cert.pem")
	w.wantAnswer(t, apiServer, copied, accepted)
	if r := w.run(t, "node1", "gnt-cluster remaining"); !strings.Contains(r.Stdout, "alice") {
		t.Errorf("the list of remaining access lacks Alice: %s", formatResult(r))
	}
}

func formatWhoami(tokenFile string) string {
	return "kubectl --kubeconfig /dev/null --server https://" + apiServer.address + " --certificate-authority " + grantsDir + "kube-admin/ca.pem --token $(cat " + tokenFile + ") auth whoami"
}

// forgetRoots: a kubelet may not read metrics, so 403 means that its certificate is accepted.
func (w *world) forgetRoots(t *testing.T, formerKubelet credential) {
	awaitAnswers := func(c credential, status string) {
		for _, port := range []string{"10257", "10259"} {
			w.at["node1"].Await(t, `printf 'GET /metrics HTTP/1.0\r\n\r\n' | openssl s_client -quiet -verify_return_error -CAfile `+grantsDir+
				"kube-admin/ca.pem -cert "+string(c)+" -connect node1.example.com:"+port+" | grep '^HTTP.* "+status+" '")
		}
	}
	awaitAnswers(formerKubelet, "403")
	w.followSection(t, sectionForget)
	awaitAnswers(formerKubelet, "401")
	awaitAnswers(grantsDir+"kube-admin/both.pem", "200")
	w.at["node1"].Await(t, `kubectl get configmap kube-root-ca.crt -o 'jsonpath={.data.ca\.crt}' | cmp - `+grantsDir+"kube-admin/ca.pem")
}

// replaceTokenKey: a token of the former key works until the last command.
func (w *world) replaceTokenKey(t *testing.T) {
	actions := listActions(t, sectionTokens)
	for _, a := range actions[:len(actions)-1] {
		if w.followAction(t, a); a.Repeat {
			w.awaitServer(t)
			w.wantClientsWork(t)
		}
	}
	w.must(t, "node1", "kubectl create token robot >next.token")
	w.followAction(t, actions[len(actions)-1])
	w.awaitUnits(t)
	w.awaitServer(t)
	w.must(t, "node1", formatWhoami("next.token")+" && ! "+formatWhoami("robot.token"))
}
