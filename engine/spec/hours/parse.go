package hours

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
)

const example = `"Mon-Fri 09:00-17:00 Europe/Berlin"`

const minutesPerDay = 24 * 60

// Parse reads hours: days (all if left out) and times, several of both separated by commas, and at the end
// a time zone (UTC if left out), as in "Mon-Thu 09:00-17:00, Fri 09:00-12:00 Europe/Berlin". Times that
// end before they start, such as 22:00-06:00, end on the next day.
func Parse(text string) (*Hours, error) {
	h := &Hours{zone: time.UTC}
	parts := strings.Split(text, ",")
	// Times start with a digit, so a last word that starts with a letter is the zone.
	last := strings.Fields(parts[len(parts)-1])
	if n := len(last) - 1; n > 0 && unicode.IsLetter(rune(last[n][0])) {
		zone, err := Zone(last[n])
		if err != nil {
			return nil, err
		}
		h.zone = zone
		parts[len(parts)-1] = strings.Join(last[:n], " ")
	}
	for _, part := range parts {
		s, err := parseSpan(strings.Fields(part))
		if err != nil {
			return nil, err
		}
		h.spans = append(h.spans, s)
	}
	return h, nil
}

func parseSpan(words []string) (s span, err error) {
	switch len(words) {
	case 1:
		s.days = [7]bool{true, true, true, true, true, true, true}
	case 2:
		if s.days, err = parseDays(words[0]); err != nil {
			return s, err
		}
	default:
		return s, errors.New("write days, times and a time zone, as in " + example)
	}
	times := words[len(words)-1]
	first, last, _ := strings.Cut(times, "-")
	from, isFromValid := parseTime(first)
	to, isToValid := parseTime(last)
	if !isFromValid || !isToValid || from == minutesPerDay {
		return s, fmt.Errorf("%q isn't a range of times: write one such as 09:00-17:00", times)
	}
	if from == to {
		return s, fmt.Errorf("%q is empty: the whole day is 00:00-24:00", times)
	}
	if to < from {
		to += minutesPerDay
	}
	s.from, s.to = from, to
	return s, nil
}

// parseDays reads a day, or a range of days that may wrap around the week, such as Fri-Mon.
func parseDays(text string) (days [7]bool, err error) {
	first, last, isRange := strings.Cut(text, "-")
	if !isRange {
		last = first
	}
	from, err := parseDay(first)
	if err != nil {
		return days, err
	}
	to, err := parseDay(last)
	if err != nil {
		return days, err
	}
	for day := from; day != to; day = (day + 1) % 7 {
		days[day] = true
	}
	days[to] = true
	return days, nil
}

func parseDay(text string) (time.Weekday, error) {
	for day := time.Sunday; day <= time.Saturday; day++ {
		if strings.EqualFold(text, day.String()[:3]) || strings.EqualFold(text, day.String()) {
			return day, nil
		}
	}
	return 0, fmt.Errorf("%q isn't a day: write Mon, Tue, Wed, Thu, Fri, Sat or Sun, or a range such as Mon-Fri", text)
}

// parseTime reads a time from 00:00 to 24:00 as minutes.
func parseTime(text string) (minutes int, ok bool) {
	hourText, minuteText, _ := strings.Cut(text, ":")
	hour, err := strconv.ParseUint(hourText, 10, 8)
	if err != nil {
		return 0, false
	}
	minute, err := strconv.ParseUint(minuteText, 10, 8)
	if err != nil || len(minuteText) != 2 || minute >= 60 {
		return 0, false
	}
	minutes = int(hour)*60 + int(minute)
	return minutes, minutes <= minutesPerDay
}

// Zone returns the time zone of an IANA name, such as "Europe/Berlin"; "" is UTC.
func Zone(name string) (*time.Location, error) {
	zone, err := time.LoadLocation(name)
	if err != nil || name == "Local" {
		return nil, fmt.Errorf("there is no time zone %q: write one such as Europe/Berlin", name)
	}
	return zone, nil
}
