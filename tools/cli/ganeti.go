package cli

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// ganetiOption describes one or more command-line options that Ganeti has and Rolekey does not. Options
// that make no difference in Rolekey are accepted, so that scripts keep working. The others are refused
// with an explanation. All are hidden from --help.
type ganetiOption struct {
	// names is a list of the options, separated by spaces. "name/x" gives an option the short form -x,
	// and a trailing "=" means that the option takes a value.
	names string

	// The field "where" is a comma-separated list of the commands that have the options. Empty means
	// all commands.
	where string

	// If the field "instead" is set, the options are refused. Its text tells the user the alternative.
	instead string

	// acceptedValue, if set, is the one value with which an otherwise refused option is accepted.
	acceptedValue string

	// If the field "as" is set, this option is an alias. The field holds the name of the corresponding
	// Rolekey option.
	as string
}

const (
	noMachines = "Rolekey runs no virtual machines; leave it out"
	noGroups   = "there are no node groups; name the nodes with -n NODE"
)

var ganetiOptions = []ganetiOption{
	{names: "debug/d"},
	{names: "priority=", where: "node add,node modify,node remove,node add-tags,node remove-tags,cluster add-tags," +
		"cluster remove-tags,cluster search-tags,cluster modify,cluster redist-conf,cluster verify"},

	{names: "no-ssh-key-check force-join no-node-setup verbose/v node-group/g=", where: "node add"},
	{names: "hypervisor-state= disk-state=", where: "node add,node modify,cluster init,cluster modify", instead: noMachines},
	{names: "node-powered=", where: "node modify", instead: "Rolekey switches no machine on or off; see --offline"},

	{names: "no-ssh-init", where: "cluster init", as: "no-ssh-setup"},
	{names: "no-etc-hosts primary-ip-version=", where: "cluster init"},
	{names: "secondary-ip/s=", where: "cluster init", instead: "give --address twice; the first is the primary one"},
	{names: "node-parameters=", where: "cluster init,cluster modify", instead: "set them for each node: gnt-node modify --node-parameters ssh_port=PORT NODE"},
	{names: "master-netmask=", where: "cluster init,cluster modify", instead: "it is part of the address: --master-ip 192.0.2.9/24"},
	{
		names: "use-external-mip-script=", where: "cluster init,cluster modify", acceptedValue: "no",
		instead: "noded sets the master's address itself; use hooks for anything else",
	},
	{names: "maintain-node-health= user-shutdown= auto-balance-cluster=", where: "cluster init,cluster modify", acceptedValue: "no", instead: noMachines},
	{names: "no-lvm-storage no-drbd-storage", where: "cluster init"},
	{names: "modify-etc-hosts=", where: "cluster modify", acceptedValue: "no", instead: "Rolekey leaves /etc/hosts alone"},
	{names: "force/f", where: "cluster modify"},
	{names: "max-running-jobs= max-tracked-jobs=", where: "cluster modify", instead: "one job runs at a time; leave it out"},
	{
		names: "enabled-hypervisors= hypervisor-parameters/H= backend-parameters/B= nic-parameters/N= disk-parameters/D= vg-name= " +
			"mac-prefix/m= file-storage-dir= shared-file-storage-dir= gluster-storage-dir= drbd-usermode-helper= enabled-disk-templates= " +
			"default-iallocator/I= default-iallocator-params= uid-pool= prealloc-wipe-disks= install-image= compression-tools= " +
			"ipolicy-bounds-specs= ipolicy-std-specs= ipolicy-disk-templates= ipolicy-vcpu-ratio= ipolicy-spindle-ratio= " +
			"ipolicy-memory-ratio= specs-mem-size= specs-cpu-count= specs-disk-count= specs-disk-size= specs-nic-count= zeroing-image= " +
			"instance-communication-network= auto-balance-threshold=",
		where: "cluster init,cluster modify", instead: noMachines,
	},
	{names: "add-uids= remove-uids= reserved-lvs=", where: "cluster modify", instead: noMachines},
	{
		names: "enabled-data-collectors= data-collector-interval= diagnose-data-collector-filename= maintenance-interval=",
		where: "cluster modify", instead: "there are no such daemons; noded and masterd have metrics of their own",
	},

	{names: "node-group/g= no-nplus1-mem no-hv-param-assessment verify-ssh-clutter", where: "cluster verify"},
	{names: "debug-simulate-errors", where: "cluster verify", instead: "no errors are simulated; leave it out"},
	{names: "node-group/g=", where: "cluster command,cluster copyfile", acceptedValue: "default", instead: noGroups},
	{names: "roman", where: "cluster info", instead: "leave it out"},

	{names: "no-ssh-key-check", where: "cluster renew-crypto"},
	{
		names: "new-confd-hmac-key", where: "cluster renew-crypto",
		instead: "there is no confd; the key that all nodes share is the gossip key: --new-gossip-key",
	},
	{
		names: "new-cluster-domain-secret cluster-domain-secret=", where: "cluster renew-crypto",
		instead: "Rolekey shares no secret with other clusters; to replace the keys that sign candidate maps: --new-signing-keys",
	},
	{names: "new-spice-certificate spice-certificate= spice-ca-certificate=", where: "cluster renew-crypto", instead: noMachines},

	{names: "archived", where: "job list", instead: "archived jobs are deleted; the audit log still lists them"},
	{names: "yes-do-it", where: "job cancel"},
	{names: "kill", where: "job cancel", instead: "Rolekey does not kill running jobs; follow the job with gnt-job watch ID"},
}

// ganetiCommands maps each Ganeti command that Rolekey does not have to an explanation for the user. A
// command with an empty explanation is unnecessary in Rolekey, and succeeds without doing anything.
var ganetiCommands = map[string]string{
	"gnt-cluster activate-master-ip":   "",
	"gnt-cluster deactivate-master-ip": "the master holds the address as long as the cluster has one: gnt-cluster modify --no-master-ip",
	"gnt-cluster epo":                  "Rolekey switches no machine on or off; set nodes offline first: gnt-node modify --offline=yes NODE",
	"gnt-cluster upgrade":              "install the new packages on one node after the other, then run gnt-cluster verify",
	"gnt-cluster watcher":              "there is no watcher to pause: systemd restarts the daemons, and the master repairs the rest",
	"gnt-cluster verify-disks":         noMachines,
	"gnt-cluster repair-disk-sizes":    noMachines,
	"gnt-cluster show-ispecs-cmd":      noMachines,
	"gnt-node evacuate":                noMachines,
	"gnt-node failover":                noMachines + "; for the master's role: gnt-cluster master-failover",
	"gnt-node migrate":                 noMachines,
	"gnt-node volumes":                 noMachines,
	"gnt-node list-storage":            noMachines,
	"gnt-node modify-storage":          noMachines,
	"gnt-node repair-storage":          noMachines,
	"gnt-node list-drbd":               noMachines,
	"gnt-node health":                  "see gnt-node list -o name,reachable,fresh",
	"gnt-node power":                   "Rolekey switches no machine on or off",
	"gnt-node powercycle":              "use gnt-cluster command -n NODE reboot",
	"gnt-node restricted-command":      "use gnt-cluster command -n NODE COMMAND",
	"gnt-job change-priority":          "jobs have no priority: they run in the order of their numbers",
}

// foreignValue is the value of an option that only Ganeti has.
type foreignValue struct{ ganetiOption }

// String implements pflag.Value.
func (foreignValue) String() string { return "" }

// Type implements pflag.Value.
func (foreignValue) Type() string { return "string" }

// Set implements pflag.Value.
func (v foreignValue) Set(s string) error {
	if v.instead == "" || (v.acceptedValue != "" && s == v.acceptedValue) {
		return nil
	}
	return foreignError(v.instead)
}

// foreignError says why an option of Ganeti is refused.
type foreignError string

// Error implements error.
func (e foreignError) Error() string { return string(e) }

var optionForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([a-z0-9-]+)(?:/([a-zA-Z]))?(=?)$`) })

// addGanetiOptions adds hidden flags to cmd for the options that only Ganeti's version of the command has.
func addGanetiOptions(cmd *cobra.Command) {
	f := cmd.Flags()
	path := strings.TrimPrefix(cmd.CommandPath(), "gnt-")

	for _, o := range ganetiOptions {
		if o.where != "" && !slices.Contains(strings.Split(o.where, ","), path) {
			continue
		}

		for _, form := range strings.Fields(o.names) {
			m := optionForm().FindStringSubmatch(form)
			flag := &pflag.Flag{Name: m[1], Shorthand: m[2], Value: foreignValue{o}, Hidden: true}
			if m[3] == "" {
				flag.NoOptDefVal = "true"
			}
			if o.as != "" {
				flag.Value = f.Lookup(o.as).Value
			}

			if f.Lookup(flag.Name) != nil {
				continue
			}
			if flag.Shorthand != "" && f.ShorthandLookup(flag.Shorthand) != nil {
				flag.Shorthand = ""
			}
			f.AddFlag(flag)
		}
	}
}
