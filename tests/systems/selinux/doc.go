// Package selinux tests the package and docs/selinux.rst on real kernels, with SELinux enforcing
// and with AppArmor.
package selinux
