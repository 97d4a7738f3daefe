// Package flagvalue parses and formats the values of command-line options: yes/no switches, choices
// from a list of words, durations, names and addresses.

package core
