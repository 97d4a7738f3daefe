package verify

import (
	"slices"
	"strings"

	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
)

// The error codes, Ganeti's where it has one for the matter.
const (
	CodeClusterConfig = "ECLUSTERCFG"
	CodeClientCert    = "ECLUSTERCLIENTCERT"
	CodeClusterCert   = "ECLUSTERCERT"
	CodeNodeRPC       = "ENODERPC"
	CodeNodeNet       = "ENODENET"
	CodeNodeSSH       = "ENODESSH"
	CodeNodeTime      = "ENODETIME"
	CodeNodeMap       = "ENODEMAP"  // Rolekey's own: the candidate map on a node
	CodeNodeKey       = "ENODEKEY"  // Rolekey's own: private keys on a node
	CodeNodeGate      = "ENODEGATE" // Rolekey's own: a node did not refuse what it must
	CodeNodeHooks     = "ENODEHOOKS"
	CodeNodeGrant     = "ENODEGRANT"    // Rolekey's own: what services on a node have
	CodeClusterGrant  = "ECLUSTERGRANT" // Rolekey's own: what services on all nodes get

	CodeClusterFileCheck = "ECLUSTERFILECHECK"
	CodeNodeFileCheck    = "ENODEFILECHECK"
	CodeNodeVersion      = "ENODEVERSION"
)

// Codes lists every code that a report can contain, the worst first.
func Codes() []string {
	return slices.Clone(worst)
}

// checkCodes refuses unknown codes in the list of errors to ignore, because a typing
// error could hide a real error. It accepts Ganeti's other codes, so that scripts for
// Ganeti work unchanged.
func checkCodes(codes []string) error {
	for _, code := range codes {
		if !slices.Contains(wire.VerifyCodes, code) {
			return &roles.PrereqError{Class: roles.WrongInput, Msg: "invalid choice: '" + joinLines(code) + "' (choose from " + strings.Join(wire.VerifyCodes, ", ") + ")"}
		}
	}
	return nil
}

// worst lists the codes by severity.
var worst = append([]string{
	CodeNodeGate, CodeNodeVersion, CodeNodeKey, CodeClientCert, CodeNodeSSH, CodeNodeMap, CodeNodeRPC, CodeClusterConfig, CodeNodeGrant, CodeClusterGrant, CodeClusterCert,
	CodeNodeTime, CodeNodeNet, CodeClusterFileCheck, CodeNodeFileCheck, CodeNodeHooks,
}, listGanetiCodes()...)
