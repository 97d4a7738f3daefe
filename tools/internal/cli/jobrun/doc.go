// Package jobrun submits the job of a command, follows it, and reports its end.
package jobrun
