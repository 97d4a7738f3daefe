// Package flagvalue parses and formats the values of options: switches, words, durations, names and
// addresses.
package flagvalue
