package vcluster

import "testing"

//testsum:split each cluster does one thing at a time, and its goroutines can crash the race detector

func TestFirst(t *testing.T) {
	Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
		t.Logf("settled at %v", c.Now())
	})
}
