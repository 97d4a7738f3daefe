// Package ssconf writes Ganeti's ssconf files, from which other programs read facts about
// the cluster: noded/ssconf/README.rst.
//
// The content comes only from the verified map and roster. The files are replaced one by
// one without fsync, and written again at every start. Rolekey itself reads them only in
// `gnt-cluster getmaster`, if noded does not answer. Files keeps them up to date. Render
// is pure. A Dir must not be used concurrently.
package ssconf
