package core

import (
	"errors"
	"fmt"
	"strings"

	"rolekey/masterd/query"
)

// UnitFlag is a flag for the unit of printed sizes, as in Ganeti.
type UnitFlag string

// String implements pflag.Value.
func (v *UnitFlag) String() string { return string(*v) }

// Set implements pflag.Value.
func (v *UnitFlag) Set(s string) error {
	if len(s) != 1 || !strings.Contains("hmgt", s) {
		return errors.New("want h, m, g or t")
	}
	*v = UnitFlag(s)
	return nil
}

// Type implements pflag.Value.
func (*UnitFlag) Type() string { return "h|m|g|t" }

// FormatSize sets the text of the cell c to the cell's value in the unit v. inMiB says that the cell
// holds a size in MiB; other cells are returned unchanged.
func (v UnitFlag) FormatSize(c query.Cell, inMiB bool) query.Cell {
	n, ok := c.Value.(int)
	if !ok || !inMiB || v == "" || v == "m" {
		return c
	}

	g, t := float64(n)/(1<<10), float64(n)/(1<<20)
	switch {
	case v == "g":
		c.Text = fmt.Sprintf("%.1f", g)
	case v == "t":
		c.Text = fmt.Sprintf("%.1f", t)
	case g < 1:
		c.Text = fmt.Sprintf("%dM", n)
	case t < 1:
		c.Text = fmt.Sprintf("%.1fG", g)
	default:
		c.Text = fmt.Sprintf("%.1fT", t)
	}
	return c
}
