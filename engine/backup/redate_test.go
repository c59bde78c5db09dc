package backup_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/backup"
)

const year = 365 * 24 * time.Hour

func TestClockJumpsAheadAndBack(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	w.pass(time.Hour)
	before := backup.Unexpired(w.view(), data)
	require.Len(t, before, 2)

	w.JumpClock(year)
	w.must(w.Advance(3*time.Hour + 30*time.Minute))
	require.Len(t, backup.Unexpired(w.view(), data), 6, "backups go on, and none expires")
	misdated := w.status().Last.Id

	w.JumpClock(-year)
	w.pass(0)
	require.Equal(t, misdated, w.status().Last.Id)
	require.WithinDuration(t, w.Now, w.status().Last.TakenAt.AsTime(), time.Minute)
	require.Equal(t, before, backup.Unexpired(w.view(), data)[4:])
	w.pass(time.Hour + time.Minute)
	require.NotEqual(t, misdated, w.status().Last.Id, "the schedule goes on")
}

func TestAClockThatIsBehindRedatesNothing(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	before := backup.Unexpired(w.view(), data)
	w.JumpClock(-year)
	w.must(w.Advance(time.Hour))
	require.Equal(t, before, backup.Unexpired(w.view(), data))
}

// Some backups are less than a day ahead when the clock is corrected, and others more.
func TestRedatedBackupsKeepTheirOrder(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	w.JumpClock(26 * time.Hour)
	w.must(w.Advance(5*time.Hour + 30*time.Minute))
	before := backup.Unexpired(w.view(), data)
	w.JumpClock(-26 * time.Hour)
	w.pass(0)
	for i, b := range backup.Unexpired(w.view(), data) {
		require.Equal(t, before[i].Id, b.Id)
	}
}
