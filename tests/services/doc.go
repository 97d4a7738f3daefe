// Package services tests grants with the programs that they are for: nginx and PostgreSQL
// serve with certificates of a grant, and clients connect with certificates of another one.
// The nodes are like separate machines (isolation netns), and the programs read the files
// at their real paths. A small script on each node takes the place of systemctl: it does
// what the units of both programs tell systemd to do. Only the walk-through of the manual
// runs on whole machines, with the package and systemd.
package services
