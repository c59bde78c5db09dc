package cron

import (
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func at(t *testing.T, zone, text string) time.Time {
	t.Helper()
	location, err := time.LoadLocation(zone)
	if err != nil {
		t.Fatal(err)
	}
	when, err := time.ParseInLocation("2006-01-02 15:04", text, location)
	if err != nil {
		t.Fatal(err)
	}
	return when
}

func TestNext(t *testing.T) {
	const berlin, spring, autumn = "Europe/Berlin", "2030-03-31 01:20", "2030-10-27 01:20"
	for _, tc := range []struct{ schedule, zone, from, want string }{
		// The clocks go from 02:00 to 03:00.
		{"30 2 * * *", berlin, spring, "2030-03-31 03:00 CEST, 2030-04-01 02:30 CEST"},
		{"0,30 2,3 * * *", berlin, spring, "2030-03-31 03:00 CEST, 2030-03-31 03:30 CEST"},
		{"30 * * * *", berlin, spring, "2030-03-31 01:30 CET, 2030-03-31 03:30 CEST"},
		{"*/30 2 * * *", berlin, spring, "2030-04-01 02:00 CEST"},
		{"* 2 25-31 3 */7", berlin, spring, "0001-01-01 00:00 UTC"},
		// The clocks go from 03:00 to 02:00.
		{"30 2 * * *", berlin, autumn, "2030-10-27 02:30 CEST, 2030-10-28 02:30 CET"},
		{"@hourly", berlin, autumn, "2030-10-27 02:00 CEST, 2030-10-27 02:00 CET, 2030-10-27 03:00 CET"},
		{"30 2 31 3 *", berlin, "2029-04-01 00:00", "2030-03-31 03:00 CEST, 2031-03-31 02:30 CEST"},
		{"@yearly", berlin, "2040-12-31 12:00", "2041-01-01 00:00 CET"},
		// Either day field may match, unless one starts with "*".
		{"0 0 1,15 * fri", "UTC", "2030-01-05 00:00", "2030-01-11 00:00 UTC, 2030-01-15 00:00 UTC"},
		{"0 0 */2 * fri", "UTC", "2030-01-01 00:00", "2030-01-11 00:00 UTC, 2030-01-25 00:00 UTC"},
		{"0 0 29 2 */7", berlin, "2089-01-01 00:00", "2128-02-29 00:00 CET"},
		{"0 0 31 2 */7", "UTC", "2030-01-01 00:00", "2030-02-03 00:00 UTC"},
	} {
		var got []string
		s, next := parse(t, tc.schedule), at(t, tc.zone, tc.from)
		for range strings.Split(tc.want, ", ") {
			next = s.Next(next)
			got = append(got, next.Format("2006-01-02 15:04 MST"))
		}
		if text := strings.Join(got, ", "); text != tc.want {
			t.Errorf("%q after %s: %s, want %s", tc.schedule, tc.from, text, tc.want)
		}
	}
}

// daemon returns when cron(8) starts a job. Like the main loop of cronie's src/cron.c, it wakes each minute and
// compares the local time with the last minute that it has handled.
func daemon(s Schedule, from, until time.Time) (runs []time.Time) {
	clock := func(t time.Time) time.Time { return t.UTC().Add(offset(t)) }
	matches := func(c time.Time) bool {
		return s.minutes.has(c.Minute()) && s.hours.has(c.Hour()) && s.months.has(int(c.Month())) && s.hasDay(c)
	}
	handled := clock(from)
	for now := from.Add(time.Minute); !now.After(until); now = now.Add(time.Minute) {
		due := false
		if !s.hasFixedTimes || clock(now).Sub(handled).Abs() > 3*time.Hour {
			due, handled = matches(clock(now)), clock(now)
		}
		for handled.Before(clock(now)) {
			handled = handled.Add(time.Minute)
			due = due || matches(handled)
		}
		if due {
			runs = append(runs, now)
		}
	}
	return runs
}

// Next agrees with the daemon from any time around a change of the clocks.
func TestLikeTheDaemon(t *testing.T) {
	for zone, days := range map[string][]string{
		"Europe/Berlin":       {"2030-03-30", "2030-10-26", "2040-12-30", "2050-03-26", "2050-10-29"},
		"America/Santiago":    {"2024-04-06", "2024-09-07"}, // at midnight
		"Australia/Lord_Howe": {"2024-04-06", "2024-10-05"}, // by half an hour
		"Antarctica/Troll":    {"2024-03-30", "2024-10-26"}, // by two hours
		"Antarctica/Casey":    {"2009-10-17", "2010-03-04"}, // by three hours
		"Pacific/Apia":        {"2011-12-29"},               // skips a day
		"Pacific/Kwajalein":   {"1969-09-30"},               // repeats 23 hours
	} {
		for _, day := range days {
			from := at(t, zone, day+" 12:00")
			until := from.Add(48 * time.Hour)
			for _, text := range []string{
				"@daily", "@hourly", "0 2 * * *", "30 2 * * *", "0 3 * * *", "59 1,23 * * *", "15,45 0-23 * * *",
				"*/20 2 * * *", "10 */2 * * *", "30 0-3 * * sun", "* * * * *",
			} {
				s := parse(t, text)
				runs := daemon(s, from, until)
				for now := from; now.Before(until); now = now.Add(10 * time.Minute) {
					for _, now := range []time.Time{now.Add(10*time.Minute - time.Nanosecond), now} {
						i, got := slices.IndexFunc(runs, now.Before), s.Next(now)
						if i < 0 && !got.After(until) || i >= 0 && !got.Equal(runs[i]) {
							t.Fatalf("%q after %s: due at %s, but cron runs it at %s", text, now, got, runs)
						}
					}
				}
			}
		}
	}
}
