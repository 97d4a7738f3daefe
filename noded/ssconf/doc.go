// Package ssconf writes Ganeti's ssconf files, small text files from which other programs read facts
// about the cluster; see noded/ssconf/README.rst.
//
// The content comes only from the verified map and roster. The files are replaced one by one without
// fsync, and written again at every start. Rolekey itself reads them only in `gnt-cluster getmaster`,
// if noded does not answer. The type Files keeps them up to date. Render is a pure function. A Dir must
// not be used concurrently.
package ssconf
