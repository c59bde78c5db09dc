// Legacy: schedules as engines before 0.1.0 (command set 11) have read them.

package cron

import (
	"slices"
	"strings"
)

// ranOnWeekdaysAlone reports whether those engines ran a schedule whose day of the month doesn't exist. cron never runs
// "0 0 31 2 */2": "*/2" is a wildcard, so both days have to match. But they took "*/2" for no wildcard, and ran the job
// on those days of the week. Stored jobs may have such a schedule, so it must not become an error.
func ranOnWeekdaysAlone(words []string) bool {
	firstItem, _, _ := strings.Cut(words[weekdayField], ",")
	weekdays, ok := fields[weekdayField].parseRange(firstItem)
	return ok && weekdays.step > 1 && IsNumeric(strings.Join(words, " "))
}

// IsNumeric reports whether a schedule uses only numbers, "*", lists, ranges and steps, and writes Sunday only as 0 and
// not at the end of a range. Engines before command set 11 accept no other schedules.
func IsNumeric(text string) bool {
	words := strings.Fields(text)
	if len(words) != len(fields) || strings.Trim(text, "0123456789+*,-/ ") != "" {
		return false
	}
	sundayToSaturday := field{max: 6, last: 6}
	_, err := sundayToSaturday.parseList(words[weekdayField], "")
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
	if IsNumeric(text) {
		words := strings.Fields(text)
		earlier.eitherDaySuffices = !isWild(words[dayField]) && !isWild(words[weekdayField])
	}
	if !earlier.occurs() {
		return s // Next would search forever
	}
	return earlier
}
