package cron

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Schedule is a parsed schedule.
type Schedule struct {
	minutes, hours, days, months, weekdays set
	// eitherDaySuffices says that a date is due if its day of the month or its day of the week matches. Otherwise both
	// have to.
	eitherDaySuffices bool
	// hasFixedTimes says that the job runs at particular times of day: neither its minute nor its hour starts with "*".
	hasFixedTimes bool
}

// set has one bit for each value of a field.
type set uint64

func (s set) has(n int) bool { return s&(1<<n) != 0 }

func (s set) hasAnyUpTo(n int) bool { return s&(1<<(n+1)-1) != 0 }

var nicknames = map[string]string{
	"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
	"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
}

var (
	// ErrReboot is the error for "@reboot".
	ErrReboot = errors.New(`"@reboot" is not supported, because a job belongs to the cluster and not to one host`)
	// ErrFields is wrapped by the error for a schedule with too many or too few fields.
	ErrFields = errors.New("doesn't have the five fields minute, hour, day of month, month and day of week")
)

// maxDraws is how often random values are drawn until they give a date that exists, as for "28~31" in February.
const maxDraws = 100

// Parse parses five fields or a nickname such as "@daily". It returns an error if the schedule is never due. Random
// values depend only on seed, so that all engines agree on them.
func Parse(text, seed string) (Schedule, error) {
	words := strings.Fields(text)
	if len(words) == 1 && strings.HasPrefix(words[0], "@") {
		if words[0] == "@reboot" {
			return Schedule{}, ErrReboot
		}
		if nicknames[words[0]] == "" {
			return Schedule{}, fmt.Errorf("%q is not one of %s", words[0],
				strings.Join(slices.Sorted(maps.Keys(nicknames)), ", "))
		}
		words = strings.Fields(nicknames[words[0]])
	}
	if len(words) != len(fields) {
		return Schedule{}, fmt.Errorf("%q %w", text, ErrFields)
	}
	for draw := range maxDraws {
		if s, err := parseFields(words, seed+"/"+strconv.Itoa(draw)); err != nil || s.occurs() {
			return s, err
		}
	}
	return Schedule{}, fmt.Errorf("%q never occurs: no such month has such a day", text)
}

func parseFields(words []string, seed string) (s Schedule, err error) {
	for i, values := range []*set{&s.minutes, &s.hours, &s.days, &s.months, &s.weekdays} {
		if *values, err = fields[i].parseList(words[i], seed); err != nil {
			return Schedule{}, err
		}
	}
	if s.weekdays.has(7) { // Sunday is both 0 and 7
		s.weekdays |= 1 << time.Sunday
	}
	// Like cron, look only at the first character: "*/2" counts as a wildcard.
	isWild := func(i int) bool { return words[i][0] == '*' }
	s.hasFixedTimes = !isWild(minuteField) && !isWild(hourField)
	s.eitherDaySuffices = !isWild(dayField) && !isWild(weekdayField)
	if !s.occurs() && ranOnWeekdaysAlone(words) {
		s.eitherDaySuffices = true
	}
	return s, nil
}

// occurs reports whether the schedule is ever due. Each date falls on each day of the week in some year.
func (s Schedule) occurs() bool {
	const leapYear = 2024
	for month := time.January; month <= time.December; month++ {
		// Day 0 of the next month is the last day of this one.
		length := time.Date(leapYear, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
		if s.months.has(int(month)) && (s.eitherDaySuffices || s.days.hasAnyUpTo(length)) {
			return true
		}
	}
	return false
}

// field describes one of the five fields.
type field struct {
	name     string
	min, max int
	last     int      // where a range without an end stops; it is less than max if max repeats min
	names    []string // of the values, from min
}

// The positions of the fields in a schedule.
const (
	minuteField = iota
	hourField
	dayField
	monthField
	weekdayField
)

var fields = []field{
	minuteField:  {"minute", 0, 59, 59, nil},
	hourField:    {"hour", 0, 23, 23, nil},
	dayField:     {"day of month", 1, 31, 31, nil},
	monthField:   {"month", 1, 12, 12, strings.Fields("jan feb mar apr may jun jul aug sep oct nov dec")},
	weekdayField: {"day of week", 0, 7, 6, strings.Fields("sun mon tue wed thu fri sat")},
}

func (f field) parseList(text, seed string) (all set, err error) {
	for i, item := range strings.Split(text, ",") {
		r, ok := f.parseRange(item)
		if !ok {
			return 0, f.invalid(item)
		}
		if r.isRandom {
			all |= 1 << r.draw(fmt.Sprintf("%s/%s/%d", seed, f.name, i))
			continue
		}
		step := min(r.step, f.max+1) // a huge step would overflow
		for n := r.from; n <= r.to; n += step {
			all |= 1 << n
		}
	}
	return all, nil
}

// valueRange is an item of a list. It includes both of its bounds.
type valueRange struct {
	from, to, step int
	isRandom       bool // it stands for just one of its values
}

// draw returns a value of the range that only depends on seed.
func (r valueRange) draw(seed string) int {
	sum := sha256.Sum256([]byte(seed))
	return r.from + int(binary.BigEndian.Uint32(sum[:])%uint32(r.to-r.from+1))
}

// parseRange parses an item of a list: "*", "a" or "a-b", each with an optional "/step", or "a~b".
func (f field) parseRange(item string) (r valueRange, ok bool) {
	bounds, stepText, hasStep := strings.Cut(item, "/")
	r.step = 1
	if hasStep {
		step, err := strconv.Atoi(stepText)
		if err != nil || step < 1 {
			return valueRange{}, false
		}
		r.step = step
	}
	switch {
	case strings.Contains(item, "~"):
		from, to, _ := strings.Cut(item, "~") // either may be left out; a step stays in to, and makes it invalid
		r.from, r.to = f.valueOr(from, f.min), f.valueOr(to, f.last)
		r.isRandom = true
	case strings.Contains(bounds, "-"):
		from, to, _ := strings.Cut(bounds, "-")
		r.from, r.to = f.value(from), f.value(to)
		maxRepeatsMin := f.last < f.max
		if maxRepeatsMin && r.from > 0 && r.to == 0 {
			r.to = f.max // "fri-sun" is 5 to 7
		}
	case bounds == "*":
		r.from, r.to = f.min, f.last
	case hasStep: // "5/15" is "5-59/15"
		r.from = f.value(bounds)
		r.to = max(r.from, f.last)
	default:
		r.from = f.value(bounds)
		r.to = r.from
	}
	// An invalid value is -1, and so fails here.
	return r, f.min <= r.from && r.from <= r.to && r.to <= f.max
}

// valueOr is like value, with a default for an empty text.
func (f field) valueOr(text string, ifEmpty int) int {
	if text == "" {
		return ifEmpty
	}
	return f.value(text)
}

// value returns the value of a number or a name, or -1.
func (f field) value(text string) int {
	if i := slices.Index(f.names, strings.ToLower(text)); i >= 0 {
		return f.min + i
	}
	if n, err := strconv.Atoi(text); err == nil && text[0] != '-' {
		return n
	}
	return -1
}

func (f field) invalid(item string) error {
	values := fmt.Sprintf("%d to %d", f.min, f.max)
	if f.names != nil {
		values += fmt.Sprintf(" or %s to %s", f.names[0], f.names[len(f.names)-1])
	}
	return fmt.Errorf("%q is not a valid %s (%s, *, a-b with a up to b, */n, a-b/n, or a~b)", item, f.name, values)
}
