package usertext

import (
	"errors"
	"math/big"
	"regexp"
	"strings"
	"sync"
	"time"
)

const day = 24 * time.Hour

// units maps each unit suffix to its duration. It has the units of time.ParseDuration, plus days, weeks
// and years of a fixed length.
var units = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond, "ms": time.Millisecond,
	"s": time.Second, "m": time.Minute, "h": time.Hour, "d": day, "w": 7 * day, "y": 365 * day,
}

// Errors of ParseDuration.
var (
	ErrDuration     = errors.New("want a number with a unit: s, m, h, d, w or y, such as 2m, 30d or 1d12h")
	ErrLongDuration = errors.New("want less than 292 years")
)

// maxDurationLength is the length of the longest text that ParseDuration reads.
const maxDurationLength = 100

// durationPart matches the first number of a duration, and its unit.
var durationPart = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([0-9]+\.?[0-9]*|\.[0-9]+)([^0-9.]+)`) })

// ParseDuration is like time.ParseDuration, but also accepts the units d (24 hours), w (7 days) and y
// (365 days). It returns ErrLongDuration if the result overflows a time.Duration.
func ParseDuration(text string) (time.Duration, error) {
	rest, negative := strings.CutPrefix(text, "-")
	if !negative {
		rest = strings.TrimPrefix(rest, "+")
	}

	if rest == "0" {
		return 0, nil
	}
	if rest == "" || len(rest) > maxDurationLength {
		return 0, ErrDuration
	}

	sum, err := addParts(rest)
	switch {
	case err != nil:
		return 0, err
	case !sum.IsInt64():
		return 0, ErrLongDuration
	case negative:
		sum.Neg(sum)
	}
	return time.Duration(sum.Int64()), nil
}

// addParts sums the number-and-unit pairs in a duration such as "1d12h", and returns the total in
// nanoseconds.
func addParts(text string) (*big.Int, error) {
	sum := new(big.Int)
	for text != "" {
		part := durationPart().FindStringSubmatch(text)
		if part == nil || units[part[2]] == 0 {
			return nil, ErrDuration
		}
		sum.Add(sum, multiplyUnit(part[1], units[part[2]]))
		text = text[len(part[0]):]
	}
	return sum, nil
}

// multiplyUnit returns the nanoseconds in the given number of units. number must be a decimal number.
func multiplyUnit(number string, unit time.Duration) *big.Int {
	n, _ := new(big.Rat).SetString(number)
	n.Mul(n, big.NewRat(int64(unit), 1))
	return new(big.Int).Quo(n.Num(), n.Denom())
}
