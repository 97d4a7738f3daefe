// Package programs tests the recipes in examples/ with the real programs, under the units of
// their Debian packages. It compares the table in docs/recipes.rst with
// what the programs do at a renewal, a revocation and a rotation.
package programs
