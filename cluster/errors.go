package cluster

import (
	"errors"
	"fmt"
)

// Code is the short, stable identifier in an error response that says why a request was refused or
// failed. Scripts may rely on it, whereas the accompanying human-readable message may change.
type Code string

// Error codes, such as those for RPC callers that are not authorized, signed documents that are
// rejected, and failed attempts to join the cluster.
const (
	// The caller presented no certificate of this cluster. Check whether the caller is a node at all.
	CodeNoCertificate Code = "no_certificate"
	// The caller is not a node of the cluster. A machine that was removed must join again.
	CodeNotInRoster Code = "not_in_roster"
	// The caller is not a master candidate. This is expected after a demotion. If the caller was not demoted,
	// run "gnt-cluster verify".
	CodeNotInMap Code = "not_in_map"
	// The caller's certificate does not match what the cluster has recorded for that node. The cause may be a
	// copied disk or an attack; run "gnt-cluster verify".
	CodeIdentityMismatch Code = "identity_mismatch"
	// Only the master may do this. Run the command on the master, or add --on-master.
	CodeNotMaster Code = "not_master"
	// Root on the called node has blocked the calling node with "gnt-cluster evict". "gnt-cluster evict
	// --list" on the called node lists the blocked nodes.
	CodeEvicted Code = "evicted"
	// The join token does not exist or was revoked. Create a new one with "gnt-node add".
	CodeTokenUnknown Code = "token_unknown"
	// Another machine (one with a different key) has already used the join token. If that machine is not
	// yours, remove it with "gnt-node remove".
	CodeTokenUsed Code = "token_used"
	// The join token has expired. Create a new one with "gnt-node add".
	CodeTokenExpired Code = "token_expired"
	// The join token was created for another node name or address. Use it on the intended machine.
	CodeTokenNodeMismatch Code = "token_node_mismatch"
	// The node, job or other object does not exist. Check the name.
	CodeNotFound Code = "not_found"
	// The request is based on an older candidate map than the node has. No action is needed.
	CodeMapOlder Code = "map_older"
	// Two different signed candidate maps have the same version, which indicates an attack or a copied disk.
	// See docs/troubleshooting.rst#damaged-or-conflicting-maps.
	CodeMapFork Code = "map_fork"
	// The request came from a former master. No action is needed.
	CodeTermOlder Code = "term_older"
	// The request is not possible in the present state of the cluster. The message gives the reason.
	CodeConflict Code = "conflict"
	// The name is already in use. To bring back a reinstalled machine, use "gnt-node add --readd".
	CodeAlreadyExists Code = "already_exists"
	// A master candidate has lost its keys, or has other keys than the candidate map lists. The master
	// replaces them automatically; if that fails, demote the node and promote it again.
	CodeKeysLost Code = "keys_lost"
	// One of your hook scripts refused the change before it began. Read the script's output, and see
	// docs/scripting.rst#hooks.
	CodeHooksFailed Code = "hooks_failed"
	// The request or document exceeds a size limit. Report a bug if your input is within the limits in
	// docs/reference/limits.rst.
	CodeTooLarge Code = "too_large"
	// The signature on a candidate map or other signed data is not valid. See
	// docs/troubleshooting.rst#damaged-or-conflicting-maps.
	CodeBadSignature Code = "bad_signature"
	// The request is malformed. Check that both sides run the same release.
	CodeBadFormat Code = "bad_format"
	// The data has a format that this release cannot read. Upgrade the node that runs the older release.
	CodeUnsupportedFormat Code = "unsupported_format"
	// The node runs a release that is older than the previous one, so the master does not rely on its
	// answers. Upgrade rolekey on that node.
	CodeTooOld Code = "too_old"
	// The node was off for more than 30 days while the voters changed, so it cannot verify the current
	// candidate map. Run "noded trust" on the node to make it accept that map.
	CodeTrustExpired Code = "trust_expired"
	// The node received a newer candidate map after being out of contact, and is waiting for other nodes to
	// confirm that the map is genuine. If the error persists, confirm the map yourself with "noded trust" on
	// the node.
	CodeMapUnconfirmed Code = "map_unconfirmed"
	// Too many connections or jobs are open. Try again, and find out which client causes the load.
	CodeBusy Code = "busy"
	// The daemon had an unexpected error. Search its log for the request ID.
	CodeInternal Code = "internal"
	// The node has not heard from the cluster within the map lease. Check the network, the master and the
	// clocks.
	CodeMapStale Code = "map_stale"
	// The machine has no candidate map, because it has not joined a cluster or its stored map is damaged.
	// "noded trust" replaces a damaged map.
	CodeNoMap Code = "no_map"
	// No majority of the voters can be reached, can store changes, or agrees with the master's clock. A
	// change that was already submitted may still take effect later. See
	// docs/troubleshooting.rst#there-is-no-master.
	CodeNoQuorum Code = "no_quorum"
	// A daemon is starting or does not answer, or a master is being elected. Try again, and check that the
	// daemon runs.
	CodeUnavailable Code = "unavailable"
	// This master candidate cannot use its keys until somebody decrypts them. This usually happens after a
	// reboot, if the autolock setting is on. Run "gnt-cluster unlock".
	CodeLocked Code = "locked"
	// The job queue accepts no new jobs. Run "gnt-cluster queue undrain".
	CodeQueueDrained Code = "queue_drained"
	// The remote API does not know the user, password or certificate. Check "gnt-cluster rapi-user list" and
	// "gnt-cluster admin list".
	CodeUnauthorized Code = "unauthorized"
	// The user of the remote API lacks the permission for this request.
	CodeForbidden Code = "forbidden"
)

// httpStatus is the single mapping from error codes to HTTP status codes.
var httpStatus = map[Code]int{
	CodeNoCertificate: 401, CodeUnauthorized: 401,
	CodeForbidden: 403, CodeNotInRoster: 403, CodeNotInMap: 403, CodeIdentityMismatch: 403, CodeNotMaster: 403, CodeEvicted: 403,
	CodeTokenUnknown: 403, CodeTokenUsed: 403, CodeTokenExpired: 403, CodeTokenNodeMismatch: 403,
	CodeNotFound: 404,
	CodeMapOlder: 409, CodeMapFork: 409, CodeTermOlder: 409, CodeConflict: 409, CodeAlreadyExists: 409, CodeKeysLost: 409, CodeHooksFailed: 409,
	CodeTooLarge:     413,
	CodeBadSignature: 422, CodeBadFormat: 422, CodeUnsupportedFormat: 422, CodeTooOld: 422, CodeTrustExpired: 422,
	CodeBusy:     429,
	CodeInternal: 500,
	CodeMapStale: 503, CodeMapUnconfirmed: 503, CodeNoMap: 503, CodeNoQuorum: 503, CodeUnavailable: 503, CodeLocked: 503, CodeQueueDrained: 503,
}

// HTTPStatus returns the HTTP status for a response with error code c, or 500 if c is unknown.
func (c Code) HTTPStatus() int {
	if s, ok := httpStatus[c]; ok {
		return s
	}
	return 500
}

// Error is an error with a stable code. Servers send it as the response body when they refuse a
// request, and the command-line tools explain it to the user. It never holds a secret.
type Error struct {
	Code      Code   `json:"code"`
	Message   string `json:"message"`
	Hint      string `json:"hint"`
	Node      string `json:"node"`
	RequestID string `json:"request_id"`
}

// Errorf makes an Error with a formatted message.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// WithHint returns a copy of e with a formatted hint that tells the user what to do next.
func (e *Error) WithHint(format string, args ...any) *Error {
	c := *e
	c.Hint = fmt.Sprintf(format, args...)
	return &c
}

// Error implements error.
func (e *Error) Error() string {
	if e.Node != "" {
		return e.Node + ": " + e.Message
	}
	return e.Message
}

// Is makes errors.Is(err, &Error{Code: c}) compare codes only.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code && t.Message == ""
}

// CodeOf returns the code of the first Error in err's chain, CodeInternal for
// any other error, and "" for nil.
func CodeOf(err error) Code {
	var e *Error
	switch {
	case err == nil:
		return ""
	case errors.As(err, &e):
		return e.Code
	default:
		return CodeInternal
	}
}

// HintOf returns the hint of the first Error in err's chain, or "".
func HintOf(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Hint
	}
	return ""
}
