package verify

import (
	"slices"
	"strings"

	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
)

// checkCodes refuses unknown codes in the list of errors to ignore, because a typing
// error could hide a real error. It accepts Ganeti's other codes, so that scripts for
// Ganeti work unchanged.
func checkCodes(codes []string) error {
	for _, code := range codes {
		if !slices.Contains(wire.VerifyCodes, code) {
			return &roles.PrereqError{
				Class: roles.WrongInput,
				Msg:   "invalid choice: '" + joinLines(code) + "' (choose from " + strings.Join(wire.VerifyCodes, ", ") + ")",
			}
		}
	}
	return nil
}

// rankError returns the sort rank of an error, where a lower rank is more severe. A fork (two signed
// maps with the same version) ranks first, because it can cause any other error. All other errors are
// ranked by their code.
func rankError(f *Finding) int {
	if health.Condition(f.Stored.Code) == health.Fork {
		return -2
	}
	return slices.Index(wire.ReportedVerifyCodes, f.Row.Code)
}
