package cron

import (
	"cmp"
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
	// either says that a date is due if its day of the month or its day of the week matches. Otherwise both have to.
	either bool
	// fixed says that the job runs at particular times of day: neither its minute nor its hour starts with "*".
	fixed bool
}

// set has one bit for each value of a field.
type set uint64

func (s set) has(n int) bool { return s&(1<<n) != 0 }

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
	if s.weekdays.has(7) {
		s.weekdays |= 1 << time.Sunday
	}
	// Like cron, look only at the first character: "*/2" counts as a wildcard.
	isWild := func(i int) bool { return words[i][0] == '*' }
	s.fixed = !isWild(0) && !isWild(1)
	s.either = !isWild(2) && !isWild(4)
	// cron never runs "0 0 31 2 */2", but stored jobs may have such a schedule and run on its days of the week.
	if !s.occurs() && IsNumeric(strings.Join(words, " ")) {
		first, _, _ := strings.Cut(words[4], ",")
		_, _, step, _ := fields[4].parseRange(first)
		s.either = step > 1
	}
	return s, nil
}

// occurs reports whether the schedule is ever due. Each date falls on each day of the week in some year.
func (s Schedule) occurs() bool {
	const leapYear = 2024
	for month := time.January; month <= time.December; month++ {
		length := time.Date(leapYear, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
		if s.months.has(int(month)) && (s.either || s.days&(1<<(length+1)-1) != 0) {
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

var fields = []field{
	{"minute", 0, 59, 59, nil},
	{"hour", 0, 23, 23, nil},
	{"day of month", 1, 31, 31, nil},
	{"month", 1, 12, 12, strings.Fields("jan feb mar apr may jun jul aug sep oct nov dec")},
	{"day of week", 0, 7, 6, strings.Fields("sun mon tue wed thu fri sat")},
}

func (f field) parseList(text, seed string) (all set, err error) {
	for i, item := range strings.Split(text, ",") {
		from, to, step, ok := f.parseRange(item)
		if !ok {
			return 0, f.invalid(item)
		}
		if strings.Contains(item, "~") {
			sum := sha256.Sum256(fmt.Appendf(nil, "%s/%s/%d", seed, f.name, i))
			from += int(binary.BigEndian.Uint32(sum[:]) % uint32(to-from+1))
			to = from
		}
		for n := from; n <= to; n += min(step, f.max+1) {
			all |= 1 << n
		}
	}
	return all, nil
}

// parseRange parses an item of a list: "*", "a" or "a-b", each with an optional "/step", or "a~b".
func (f field) parseRange(item string) (from, to, step int, ok bool) {
	bounds, stepText, stepped := strings.Cut(item, "/")
	step = 1
	if stepped {
		var err error
		if step, err = strconv.Atoi(stepText); err != nil || step < 1 {
			return 0, 0, 0, false
		}
	}
	if a, b, random := strings.Cut(item, "~"); random {
		from, to = f.value(cmp.Or(a, strconv.Itoa(f.min))), f.value(cmp.Or(b, strconv.Itoa(f.last)))
	} else if a, b, ranged := strings.Cut(bounds, "-"); ranged {
		if from, to = f.value(a), f.value(b); from > 0 && to == 0 && f.last < f.max {
			to = f.max // "fri-sun"
		}
	} else if bounds == "*" {
		from, to = f.min, f.last
	} else if from, to = f.value(bounds), f.value(bounds); stepped {
		to = max(from, f.last)
	}
	return from, to, step, f.min <= from && from <= to && to <= f.max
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

// IsNumeric reports whether a schedule uses only numbers, "*", lists, ranges and steps, and writes Sunday only as 0 and
// not at the end of a range. Engines before command set 11 accept no other schedules.
func IsNumeric(text string) bool {
	words := strings.Fields(text)
	if len(words) != len(fields) || strings.Trim(text, "0123456789+*,-/ ") != "" {
		return false
	}
	_, err := field{max: 6, last: 6}.parseList(words[4], "")
	return err == nil
}

// WithEarlierDays returns s, which was parsed from text, with the days that engines before command set 11 gave it. For
// them, "*/2" was no wildcard, and "1,*" was one.
func (s Schedule) WithEarlierDays(text string) Schedule {
	isWild := func(list string) bool {
		items := strings.Split(list, ",")
		return slices.Contains(items, "*") || slices.Contains(items, "*/1")
	}
	earlier := s
	if words := strings.Fields(text); IsNumeric(text) {
		earlier.either = !isWild(words[2]) && !isWild(words[4])
	}
	if !earlier.occurs() {
		return s
	}
	return earlier
}
