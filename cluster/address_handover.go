package cluster

import "time"

// AddressHandoverLimit is how long the cluster address may stay on a node that has lost it, so that the
// remote API can finish its answers there.
const AddressHandoverLimit = 3 * time.Second
