package candmap

// PAE returns the signed bytes, for the test vectors.
var PAE = pae

// MaxAnswer limits an answer of Since.
const MaxAnswer = maxAnswer

// AssembleAfter assembles a roster and reuses parts of the one before.
var AssembleAfter = assembleRoster

// EncodeIndex encodes the document of an index.
var EncodeIndex = (*RosterIndex).encode

// FollowMap returns the lease after a newer map has come into force.
var FollowMap = Lease.followMap

// Index returns the index document.
func (r *Roster) Index() []byte { return r.index }
