package noded

import "rolekey/candmap"

// heldMap returns the map in force, or nil. It tells whose key an SSH session has.
func (d *Daemon) heldMap() *candmap.Verified {
	if m := d.runningMember(); m != nil {
		return m.keeper.View().Map
	}
	return nil
}
