// Package check tests noded check, and Rolekey beside Ganeti, with the package on whole machines.
// Each remedy is run as it is printed.
package check
