package cluster

// FeatureLevel is the highest feature level that this build knows. The
// replicated level of a cluster is the lowest that any of its nodes reports;
// nothing newer is emitted before all can read it.
//
//	1  the first release
//	2  settings in the index of the roster, the cluster address, changes of
//	   the cluster's name, tags and queue, remembered candidates
//	3  SSH settings in the index of the roster, shared SSH keys in the map,
//	   the kind of key in orders to make keys; users and administrators of
//	   the remote API; host keys that nodes change themselves; authorities
//	   and gossip keys in the index of the roster; the calls to repair files
//	   and to wait for logins; marks of candidates whose signing key is to be
//	   replaced
//	4  what nodes answered, in jobs; longer summaries of jobs, and places in a
//	   full queue for jobs that take power away; nodes that an administrator
//	   keeps out of the candidate pool
//	5  grants: certificates, secrets and files for services
//	6  who may move the master role, in the map; voters follow only a leader that
//	   a majority supports
//	7  comments of people's SSH keys; files that are granted without templates;
//	   numbers for the daily lists of revoked certificates; records of
//	   revocations; restarts, rotations, subjects and people in grants
//	8  the record of revocations compares the limits of people key by key
//	9  the voters' clocks may differ by a quarter of the lease; records of
//	   certificates are pruned by running time, too
//	10 the default SSH keys of root on each machine; the incarnation that had a
//	   revoked key; the nodes that know a secret
//	11 the access that each machine has reported, and that no map can end
//	12 the former machine of a node that was added again on other hardware; the
//	   units that still run with a secret that a former candidate knows
const FeatureLevel = 12
