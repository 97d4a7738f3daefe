// Package query implements the filter language for lists, and defines the fields of nodes
// and jobs. The remote API and the commands use the same fields and filters.
// masterd/query/README.rst specifies both forms of a filter.
//
// The package is pure. Filters from a command line or a request are limited in size and
// depth, and their regular expressions run in linear time. Filters and tables do not
// change after their creation, and may be used concurrently.
package query
