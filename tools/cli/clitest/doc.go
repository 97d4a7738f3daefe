// Package clitest makes the keys, files and programs that tests of commands need.
package clitest
