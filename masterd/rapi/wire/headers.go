package wire

// UnconfirmedHeader marks reads of cluster state that may be out of date.
//
// A client on the root-only socket sends the header to say that it accepts such state and will warn the
// user. In a response, the header means that the state is not confirmed to be current. The header's
// value is then the number of seconds since the answering candidate last had contact with the cluster.
const UnconfirmedHeader = "Rolekey-Unconfirmed"

// LockedHeader accompanies UnconfirmedHeader in a response. It lists the voters whose encrypted data
// must be unlocked before a master can be elected.
const LockedHeader = "Rolekey-Locked"

// RepeatedHeader marks a request that the client resends because the response was lost. The request
// carries the same rpc.RequestIDHeader as the first attempt, and does not submit a second job.
const RepeatedHeader = "Rolekey-Repeated"

// MinLevelHeader is in the responses of the API. Its value is the feature level below which the server
// refuses changes. Release 0.10.0 sends 13.
const MinLevelHeader = "Rolekey-Min-Level"
