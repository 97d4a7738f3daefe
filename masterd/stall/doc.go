// Package stall explains why the cluster cannot commit or sign changes although a majority of its
// voters answers: their disks fail, their clocks disagree, or the feature level is too low.
package stall
