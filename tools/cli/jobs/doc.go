// Package jobs implements the commands of gnt-job.
package jobs
