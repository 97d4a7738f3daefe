package paths

// HoldFeatureLevel is the file whose presence prevents the cluster's feature level from being raised.
func (l Layout) HoldFeatureLevel() string { return l.In("/etc/rolekey/hold-feature-level") }
