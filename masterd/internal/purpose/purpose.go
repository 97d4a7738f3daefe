// Package purpose names the purposes of a candidate's sealed files. A file that is sealed for one
// purpose does not open for the other.
package purpose

// The purposes. They are part of the stored format.
const (
	ClientKey  = "candidate-key"
	SigningKey = "signing-key"
)
