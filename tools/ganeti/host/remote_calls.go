package host

import (
	"context"

	"rolekey/cluster"
	"rolekey/tools/client"
	"rolekey/tools/ganeti"
)

func (r *Remote) sendChange(ctx context.Context, q request) error {
	_, err := r.call(ctx, q)
	return err
}

// Inspect implements ganeti.Machine.
func (r *Remote) Inspect(ctx context.Context) (ganeti.Facts, error) {
	a, err := r.call(ctx, request{Method: inspect})
	// The facts of an old release lack the fields that report some problems.
	if tooOld, _ := client.IsTooOld(a.Facts.RolekeyVersion); err == nil && (tooOld || !a.Facts.KeepsRecord) {
		return ganeti.Facts{}, refuseVersion(r.node.Name, a.Facts.RolekeyVersion)
	}
	return a.Facts, err
}

// ReadConfig implements ganeti.Machine.
func (r *Remote) ReadConfig(ctx context.Context) (ganeti.Config, error) {
	a, err := r.call(ctx, request{Method: readConfig})
	return a.Config, err
}

// RunRolekey implements ganeti.Machine.
func (r *Remote) RunRolekey(ctx context.Context, input []byte, args ...string) (ganeti.Result, error) {
	a, err := r.call(ctx, request{Method: runRolekey, Input: input, Args: args})
	return a.Result, err
}

// PrepareJoin implements ganeti.Machine.
func (r *Remote) PrepareJoin(ctx context.Context) error {
	return r.sendChange(ctx, request{Method: prepareJoin})
}

// OfferOwnKey implements ganeti.Machine.
func (r *Remote) OfferOwnKey(ctx context.Context, offer bool) error {
	return r.sendChange(ctx, request{Method: offerOwnKey, Value: offer})
}

// Install implements ganeti.Machine.
func (r *Remote) Install(ctx context.Context, mode cluster.GanetiMode) error {
	return r.sendChange(ctx, request{Method: install, Mode: mode})
}

// PinHostKeys implements ganeti.Machine.
func (r *Remote) PinHostKeys(ctx context.Context) error {
	return r.sendChange(ctx, request{Method: pinHostKeys})
}

// Uninstall implements ganeti.Machine.
func (r *Remote) Uninstall(ctx context.Context) error {
	return r.sendChange(ctx, request{Method: uninstall})
}

// ProveLogins implements ganeti.Machine.
func (r *Remote) ProveLogins(ctx context.Context, with ganeti.KeyOwner, to []ganeti.Node) ([]ganeti.LoginFailure, error) {
	a, err := r.call(ctx, request{Method: proveLogins, With: with, To: to})
	return a.Failures, err
}

// RetireKeys implements ganeti.Machine.
func (r *Remote) RetireKeys(ctx context.Context, fingerprints []string) error {
	return r.sendChange(ctx, request{Method: retireKeys, Fingerprints: fingerprints})
}

// EnsureKeys implements ganeti.Machine.
func (r *Remote) EnsureKeys(ctx context.Context, keyType string, bits int) (ganeti.OwnKeys, error) {
	a, err := r.call(ctx, request{Method: ensureKeys, KeyType: keyType, KeyBits: bits})
	return a.Keys, err
}

// RestoreKeys implements ganeti.Machine.
func (r *Remote) RestoreKeys(ctx context.Context, restoration ganeti.Restoration) error {
	return r.sendChange(ctx, request{Method: restoreKeys, Restoration: restoration})
}

// SetModifySSHSetup implements ganeti.Machine.
func (r *Remote) SetModifySSHSetup(ctx context.Context, value bool) error {
	return r.sendChange(ctx, request{Method: setModifySSHSetup, Value: value})
}

// PredictPins implements ganeti.Machine.
func (r *Remote) PredictPins(ctx context.Context) ([]ganeti.Obstacle, error) {
	a, err := r.call(ctx, request{Method: predictPins})
	return a.Obstacles, err
}

// AskSSHD implements ganeti.Machine.
func (r *Remote) AskSSHD(ctx context.Context, keys []cluster.SSHKey) (map[string]bool, error) {
	a, err := r.call(ctx, request{Method: askSSHD, Offer: keys})
	return a.Accepted, err
}

// StoreRecord implements ganeti.Machine.
func (r *Remote) StoreRecord(ctx context.Context, record ganeti.Record) error {
	return r.sendChange(ctx, request{Method: storeRecord, Record: record})
}

// ClearRecord implements ganeti.Machine.
func (r *Remote) ClearRecord(ctx context.Context) error {
	return r.sendChange(ctx, request{Method: clearRecord})
}

// RestoreRetired implements ganeti.Machine.
func (r *Remote) RestoreRetired(ctx context.Context) error {
	return r.sendChange(ctx, request{Method: restoreRetired})
}
