// Package kubernetes does what examples/kubernetes and docs/kubernetes.rst say, as printed: on clean
// machines, with the package, Debian's etcd and a real kube-apiserver. `make test-systems` runs it.
//
// The programs of Kubernetes come from the folder in ROLEKEY_KUBERNETES, or else from conda-forge if
// micromamba is installed. Without both, the parts about etcd still run.
package kubernetes
