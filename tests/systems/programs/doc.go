// Package programs tests the recipes of docs/grants.rst with the real programs, under the units of
// their Debian packages. It takes the recipes from the page, and compares the page's table with
// what the programs do at a renewal, a revocation and a rotation.
package programs
