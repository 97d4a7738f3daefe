// Package layouts tests Debian machines that have the units, files and settings of Ubuntu on EC2, of
// RHEL and of Proxmox, and a node whose daemons are built for arm64. None of these systems runs
// itself; docs/limits.rst says what is imitated. `make test-systems` runs it.
package layouts
