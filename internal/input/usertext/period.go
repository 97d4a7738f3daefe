package usertext

import (
	"cmp"
	"errors"
	"math/big"
	"regexp"
	"strings"
	"sync"
	"time"
)

// Errors of ParseMoment.
var (
	ErrMoment = errors.New(`want a time such as 2027-03-01, "2027-03-01 18:00" or 2027-03-01T18:00:00Z, ` +
		`one of now, today and yesterday, or a duration before now such as 12h or 7d, or "2 hours ago"`)
	ErrEarly = errors.New("want a time in the year 1970 or later")
	ErrSign  = errors.New(`a duration counts back from now, and takes no sign: write 2h or "2 hours ago", or give a later time as a date`)
)

// Moment is a point in time or a whole day, as a user names it in a search of the past. The zero Moment
// means that the user has named none.
type Moment struct {
	Time time.Time // the point in time, or the beginning of the day

	// If IsRelative is set, the user has named the moment as the duration Ago before now.
	IsRelative bool
	Ago        time.Duration

	isDay bool
}

// ParseMoment parses a time or a date as ParseTime does, one of the words "now", "today" and "yesterday", or
// a duration before now, such as "2h" or "2 hours ago". Days, and times without an offset, are in the time
// zone of now.
func ParseMoment(text string, now time.Time) (Moment, error) {
	if len(text) > maxTimeLength {
		return Moment{}, ErrMoment
	}

	text = strings.Join(strings.Fields(text), " ")
	switch strings.ToLower(text) {
	case "now":
		return countBack(now, 0), nil
	case "today":
		return Moment{Time: findMidnight(now, 0), isDay: true}, nil
	case "yesterday":
		return Moment{Time: findMidnight(now, -1), isDay: true}, nil
	}

	if t, err := ParseTime(text, now.Location()); err == nil {
		if t.Unix() < 0 {
			return Moment{}, ErrEarly
		}
		date, isDay := parseFirst(dateLayouts, strings.TrimRight(text, " ZUTC"), time.UTC)
		if isDay && t.Day() != date.Day() { // daylight saving time has skipped midnight
			t = findMidnight(t, 1)
		}
		return Moment{Time: t, isDay: isDay}, nil
	}
	if strings.HasPrefix(text, "+") || strings.HasPrefix(text, "-") {
		return Moment{}, ErrSign
	}

	ago, err := parseAge(text)
	if errors.Is(err, ErrLongDuration) {
		return Moment{}, err
	}
	if err != nil {
		return Moment{}, ErrMoment
	}
	return countBack(now, ago), nil
}

// ParseDay returns the beginning of the day in UTC that contains the moment which text names; see ParseMoment.
func ParseDay(text string, now time.Time) (time.Time, error) {
	m, err := ParseMoment(text, now.UTC())
	return findMidnight(m.Time.UTC(), 0), err
}

func countBack(now time.Time, ago time.Duration) Moment {
	return Moment{Time: now.Add(-ago), IsRelative: true, Ago: ago}
}

// findMidnight returns the beginning of the day that is the given number of days after t, in the time zone of t.
func findMidnight(t time.Time, days int) time.Time {
	year, month, date := t.Date()
	midnight := time.Date(year, month, date+days, 0, 0, 0, 0, t.Location())

	// Where daylight saving time skips midnight, time.Date may return a time of the evening before.
	if midnight.Hour() > 12 {
		_, midnight = midnight.ZoneBounds()
	}
	return midnight
}

// unitWords maps the singular of each unit that may be spelled out to its duration.
var unitWords = map[string]time.Duration{
	"sec": time.Second, "second": time.Second, "min": time.Minute, "minute": time.Minute, "hr": time.Hour, "hour": time.Hour,
	"day": day, "week": 7 * day, "month": 30 * day, "year": 365 * day,
}

// agePart matches the first number of an age, and its unit.
var agePart = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([0-9]+\.?[0-9]*|\.[0-9]+|(?i:an? )) ?([^0-9. ]+) ?`)
})

// parseAge parses a duration as ParseDuration does, but also accepts spaces, the units of unitWords, the article
// for the number one, and a final "ago".
func parseAge(text string) (time.Duration, error) {
	if text == "0" {
		return 0, nil
	}
	if rest, last, _ := strings.CutLast(text, " "); strings.EqualFold(last, "ago") {
		text = rest
	}
	if text == "" || len(text) > maxDurationLength {
		return 0, ErrDuration
	}

	var sum time.Duration
	for text != "" {
		part := agePart().FindStringSubmatch(text)
		if part == nil {
			return 0, ErrDuration
		}
		text = text[len(part[0]):]

		number := part[1]
		if strings.HasSuffix(number, " ") {
			number = "1"
		}
		unit := cmp.Or(units[part[2]], unitWords[strings.TrimSuffix(strings.ToLower(part[2]), "s")])
		if unit == 0 {
			return 0, ErrDuration
		}

		n := multiplyUnit(number, unit)
		n.Add(n, big.NewInt(int64(sum)))
		if !n.IsInt64() {
			return 0, ErrLongDuration
		}
		sum = time.Duration(n.Int64())
	}
	return sum, nil
}

// defaultPeriod is the length of a period whose start is not given.
const defaultPeriod = 24 * time.Hour

// Period is the time that a search covers. It includes its start, but not its end.
type Period struct{ Since, Until Moment }

// MakePeriod returns the period between two moments. If until is a day, the period includes that day. A zero
// until means now. A zero since means 24 hours before the end, or before now if the end is in the future.
// The period may be empty.
func MakePeriod(since, until Moment, now time.Time) Period {
	switch {
	case until == (Moment{}):
		until = countBack(now, 0)
	case until.isDay:
		until = Moment{Time: findMidnight(until.Time, 1)}
	}

	switch {
	case since != (Moment{}):
	case until.Time.After(now):
		since = countBack(now, defaultPeriod)
	case until.IsRelative:
		since = countBack(now, until.Ago+defaultPeriod)
	default:
		since = Moment{Time: until.Time.Add(-defaultPeriod)}
	}
	return Period{since, until}
}
