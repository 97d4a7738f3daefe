// Package query implements the filter language for lists of nodes and jobs, and defines their fields.
// The remote API and the commands use the same fields and filters. A filter has a text form for the
// command line and a JSON wire form; masterd/query/README.rst specifies both.
//
// The package does no I/O and reads no clock. Filters from a command line or a request are limited in
// size and depth, and their regular expressions run in linear time. Filters and tables do not change
// after their creation, and may be used concurrently.
package query
