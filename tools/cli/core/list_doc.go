// Package listing implements the fields, filters and units of the commands that list nodes and
// jobs.

package core
