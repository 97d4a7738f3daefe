package ganeti

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"sync"

	"rolekey/cluster"
)

// configFile holds the fields of Ganeti's config.data that Rolekey reads. Pointer fields are required;
// the pointer makes a missing value detectable.
type configFile struct {
	Serial  *int64                `json:"serial_no"`
	Cluster clusterEntry          `json:"cluster"`
	Nodes   map[string]nodeEntry  `json:"nodes"`
	Groups  map[string]parameters `json:"nodegroups"`
}

type clusterEntry struct {
	parameters
	UUID           string            `json:"uuid"`
	Name           string            `json:"cluster_name"`
	Master         string            `json:"master_node"`
	ModifySSHSetup *bool             `json:"modify_ssh_setup"`
	KeyType        string            `json:"ssh_key_type"`
	KeyBits        int               `json:"ssh_key_bits"`
	RSAHostKey     string            `json:"rsahostkeypub"`
	DSAHostKey     string            `json:"dsahostkeypub"`
	CandidateCerts map[string]string `json:"candidate_certs"`
}

type nodeEntry struct {
	parameters
	Name          string `json:"name"`
	Primary       string `json:"primary_ip"`
	Secondary     string `json:"secondary_ip"`
	Group         string `json:"group"`
	Serial        int64  `json:"serial_no"`
	Candidate     *bool  `json:"master_candidate"`
	MasterCapable *bool  `json:"master_capable"`
	Offline       *bool  `json:"offline"`
	Drained       *bool  `json:"drained"`
}

// parameters holds Ganeti's node parameters (ndparams), which a node inherits from its group and from
// the cluster unless it sets them itself.
type parameters struct {
	Node struct {
		SSHPort uint16 `json:"ssh_port"`
	} `json:"ndparams"`
}

const defaultSSHPort = 22

var uuidForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
})

// ParseConfig parses Ganeti's config.data. The file holds secrets, so errors quote nothing from it
// except the names and UUIDs of nodes.
func ParseConfig(data []byte) (Config, error) {
	var file configFile
	if err := json.Unmarshal(data, &file); err != nil {
		return Config{}, fmt.Errorf("parse Ganeti's configuration: %s", describeJSONError(err))
	}
	cfg, err := file.convertCluster()
	if err == nil {
		cfg.Nodes, cfg.Master, err = file.convertNodes()
	}
	if err != nil {
		return Config{}, fmt.Errorf("parse Ganeti's configuration: %w", err)
	}
	return cfg, nil
}

// describeJSONError describes a JSON decoding error by its byte offset only, because the messages of
// encoding/json quote the input, which may be secret.
func describeJSONError(err error) string {
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	switch {
	case errors.As(err, &syntax):
		return fmt.Sprintf("invalid JSON at byte %d", syntax.Offset)
	case errors.As(err, &kind):
		return fmt.Sprintf("unexpected value at byte %d", kind.Offset)
	}
	return "invalid JSON"
}

func (f configFile) convertCluster() (Config, error) {
	c := f.Cluster
	name, nameErr := cluster.ParseName(c.Name)
	switch {
	case f.Serial == nil || *f.Serial < 0:
		return Config{}, errors.New("no valid serial_no")
	case !uuidForm().MatchString(c.UUID):
		return Config{}, errors.New("the cluster has no valid uuid")
	case nameErr != nil:
		return Config{}, errors.New("cluster_name is not a valid host name")
	case c.ModifySSHSetup == nil:
		return Config{}, errors.New("modify_ssh_setup is missing")
	case !IsKeyType(c.KeyType) || c.KeyBits <= 0:
		return Config{}, errors.New("ssh_key_type or ssh_key_bits is not known")
	}

	hostKeys, err := c.listHostKeys()
	return Config{
		UUID:           c.UUID,
		Name:           name,
		Serial:         *f.Serial,
		ModifySSHSetup: *c.ModifySSHSetup,
		SSHKeyType:     c.KeyType,
		SSHKeyBits:     c.KeyBits,
		HostKeys:       hostKeys,
		CandidateCerts: c.CandidateCerts,
	}, err
}

// IsKeyType reports whether keyType is an SSH key type that Ganeti supports for root's keys.
func IsKeyType(keyType string) bool {
	return keyType == "rsa" || keyType == "ecdsa" || keyType == "dsa"
}

func (c clusterEntry) listHostKeys() (keys []string, err error) {
	for _, k := range []struct{ kind, text string }{{"ssh-rsa", c.RSAHostKey}, {"ssh-dss", c.DSAHostKey}} {
		blob, err := base64.StdEncoding.DecodeString(k.text)
		if err != nil {
			return nil, fmt.Errorf("the host key of type %s is not in base64", k.kind)
		}
		if len(blob) > 0 {
			keys = append(keys, k.kind+" "+base64.StdEncoding.EncodeToString(blob))
		}
	}
	return keys, nil
}

func (f configFile) convertNodes() (nodes []Node, master cluster.Name, err error) {
	seen := map[cluster.Name]bool{}
	for _, id := range slices.Sorted(maps.Keys(f.Nodes)) {
		n, err := f.convertNode(id, f.Nodes[id])
		if err != nil {
			return nil, "", err
		}
		if seen[n.Name] {
			return nil, "", fmt.Errorf("two nodes have the name %s", n.Name)
		}

		if id == f.Cluster.Master {
			master = n.Name
		}
		nodes = append(nodes, n)
		seen[n.Name] = true
	}

	if master == "" {
		return nil, "", errors.New("master_node is none of the nodes")
	}

	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	return nodes, master, nil
}

func (f configFile) convertNode(id string, e nodeEntry) (Node, error) {
	name, nameErr := cluster.ParseName(e.Name)
	primary, secondary, ok := e.parseAddresses()
	switch {
	case !uuidForm().MatchString(id):
		return Node{}, errors.New("a node has no valid UUID")
	case nameErr != nil:
		return Node{}, fmt.Errorf("the name of node %s is not a valid host name", id)
	case !ok:
		return Node{}, fmt.Errorf("an address of %s is not valid", name)
	case slices.Contains([]*bool{e.Candidate, e.MasterCapable, e.Offline, e.Drained}, nil):
		return Node{}, fmt.Errorf("a flag of %s is missing", name)
	}

	return Node{
		UUID:          id,
		Name:          name,
		Address:       primary,
		Secondary:     secondary,
		SSHPort:       cmp.Or(e.Node.SSHPort, f.Groups[e.Group].Node.SSHPort, f.Cluster.Node.SSHPort, defaultSSHPort),
		Candidate:     *e.Candidate,
		MasterCapable: *e.MasterCapable,
		Offline:       *e.Offline,
		Drained:       *e.Drained,
		Serial:        max(e.Serial, 0),
	}, nil
}

func (e nodeEntry) parseAddresses() (primary, secondary netip.Addr, ok bool) {
	primary, err := netip.ParseAddr(e.Primary)
	if err == nil && e.Secondary != "" && e.Secondary != e.Primary {
		secondary, err = netip.ParseAddr(e.Secondary)
	}
	return primary, secondary, err == nil && primary.Zone() == "" && secondary.Zone() == ""
}
