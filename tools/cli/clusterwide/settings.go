package clusterwide

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/cluster"
	"rolekey/cluster/settings"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// settingFlag is the command-line option for one cluster setting. setting.Kind determines which of the
// other fields holds the value.
type settingFlag struct {
	setting  *settings.Setting
	number   int
	duration time.Duration
	text     string
	on       *bool
}

// addTo registers the option in flags. If forInit is true, the option is for "gnt-cluster init" and
// starts out with the setting's default value.
func (f *settingFlag) addTo(flags *pflag.FlagSet, forInit bool) {
	s := f.setting
	var first settings.Value
	if forInit {
		first = s.Default
	}

	switch s.Kind {
	case settings.Number:
		flags.IntVarP(&f.number, s.Flag, s.Shorthand, int(first.Number), s.Help)
	case settings.Duration, settings.Days:
		f.duration = first.Duration()
		flags.VarP(core.DurationFlag{To: &f.duration}, s.Flag, s.Shorthand, s.Help)
	case settings.Word:
		f.text = first.Word
		flags.VarP(core.WordFlag{To: &f.text, Words: core.JoinWords(s), Empty: forInit && s.MayBeEmpty}, s.Flag, s.Shorthand, s.Help)
	case settings.Switch:
		if forInit {
			f.on = new(first.Word == settings.Yes)
		}
		flags.VarP(core.SwitchFlag{To: &f.on}, s.Flag, s.Shorthand, s.Help)
	case settings.Text:
		flags.StringVarP(&f.text, s.Flag, s.Shorthand, "", s.Help)
	}
}

// parseValue returns the option's value. Checking its range is left to the daemons.
func (f *settingFlag) parseValue() (settings.Value, error) {
	switch s := f.setting; {
	case s.IsDuration():
		n, err := core.WholeSeconds(s.Flag, f.duration)
		return settings.Value{Number: int64(n)}, err
	case s.IsMinimum && f.number == 0:
		// Reject zero here, because the daemon would read a zero in the request as "use the default".
		return settings.Value{}, console.UsageErrorf("%v", s.Check(settings.Value{}))
	case s.Kind == settings.Switch:
		return settings.FromBool(*f.on), nil
	default:
		return settings.Value{Number: int64(f.number), Word: cmp.Or(f.text, s.Default.Word)}, nil
	}
}

// settingFlags holds those options of "gnt-cluster init" or "gnt-cluster modify" that correspond to
// cluster settings.
type settingFlags []*settingFlag

func addSettingFlags(cmd *cobra.Command, list []*settings.Setting, forInit bool) settingFlags {
	flags := make(settingFlags, len(list))
	for i, s := range list {
		flags[i] = &settingFlag{setting: s}
		flags[i].addTo(cmd.Flags(), forInit)
	}
	return flags
}

func (flags settingFlags) findFlag(s *settings.Setting) *settingFlag {
	for _, f := range flags {
		if f.setting == s {
			return f
		}
	}
	return &settingFlag{setting: s}
}

// fillModifyRequest copies the options that were given into a request.
func (flags settingFlags) fillModifyRequest(given func(string) bool, m *wire.ClusterModify) (err error) {
	for _, f := range flags {
		if !given(f.setting.Flag) {
			continue
		}
		v, err := f.parseValue()
		if err != nil {
			return err
		}
		settings.Write(f.setting, m, v)
	}

	if m.SSHKeyType != nil {
		if _, err := core.ParseKeySpec(*m.SSHKeyType, flags.findFlag(settings.SSHKeyBits).number); err != nil {
			return err
		}
	}

	m.MasterAddress, err = flags.parseAddress()
	return err
}

// fillInitRequest copies all options into the request for a new cluster.
func (flags settingFlags) fillInitRequest(req *rpc.InitRequest) error {
	for _, f := range flags {
		v, err := f.parseValue()
		if err != nil {
			return err
		}
		settings.WriteSparse(f.setting, req, v)
	}

	key, err := core.ParseKeySpec(req.SSHSettings().KeyType, req.SSHKeyBits)
	if err != nil {
		return err
	}
	req.SSHKeyBits = key.Bits

	req.MasterAddress, err = flags.parseAddress()
	return err
}

// parseAddress returns the IP address that moves with the master, as given by --master-ip and
// --master-netdev, or nil if neither option is set.
func (flags settingFlags) parseAddress() (*cluster.MasterAddress, error) {
	netdev := flags.findFlag(settings.MasterNetdev).text
	ip := flags.findFlag(settings.MasterIP).text
	switch {
	case netdev == "" && ip == "":
		return nil, nil
	case netdev == "" || ip == "":
		return nil, console.UsageErrorf("Give --master-netdev and --master-ip together")
	}

	prefix, err := netip.ParsePrefix(ip)
	if addr, aerr := netip.ParseAddr(ip); aerr == nil {
		prefix, err = netip.PrefixFrom(addr, addr.BitLen()), nil
	}
	if err != nil {
		return nil, console.UsageErrorf("--master-ip %.60q: want an address with or without a prefix length, such as 192.0.2.9/24", ip)
	}

	m := &cluster.MasterAddress{Address: prefix, Netdev: netdev}
	if err := m.Check(); err != nil {
		return nil, console.UsageErrorf("%v", err)
	}
	return m, nil
}

// DescribeSetting returns the line that "gnt-cluster info" prints for the setting s.
func DescribeSetting(s *settings.Setting, i *wire.Info) console.Item {
	v, ok := settings.Read(s, i)
	if !ok {
		v, _ = settings.Read(s, &i.Rolekey)
	}

	item := console.Item{Key: cmp.Or(s.Label, s.Name()), Value: v.Word}
	switch s.Kind {
	case settings.Number:
		// The state has no value for a setting that has never been changed from its default.
		item.Value = int(cmp.Or(v.Number, s.Default.Number))
	case settings.Duration:
		item.Value = core.FormatSeconds(uint32(v.Number))
	case settings.Days:
		item.Value = console.FormatDuration(v.Duration())
	case settings.Switch:
		item.Value = console.Switch(v.Word == settings.Yes)
	case settings.Text:
		item.Value = cmp.Or(v.Word, "none")
	}
	return item
}

// describeParams returns the settings that "gnt-cluster info" prints under "Cluster parameters". It
// omits the two that are printed under "Candidate map".
func describeParams(i *wire.Info) (items []console.Item) {
	for _, s := range settings.ListIn(settings.InParams) {
		if s != settings.MapLease && s != settings.MapPolicy {
			items = append(items, DescribeSetting(s, i))
		}
	}
	return items
}
