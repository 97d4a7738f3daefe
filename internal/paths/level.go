package paths

// HoldFeatureLevel is the file that keeps the cluster's feature level from rising.
func (l Layout) HoldFeatureLevel() string { return l.In("/etc/rolekey/hold-feature-level") }
