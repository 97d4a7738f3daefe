// Package auditlog implements "gnt-cluster audit", which searches the audit logs of all nodes and
// describes their events in plain words.
package auditlog
