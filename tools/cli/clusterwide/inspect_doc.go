// Package inspect implements the commands that report what is wrong with the cluster, and which revoked
// access may still work.

package clusterwide
