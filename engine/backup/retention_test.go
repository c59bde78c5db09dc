package backup

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"orch/engine/api"
)

// timeline is the backups of one track, to which retention is applied after each new one.
type timeline struct {
	now  time.Time
	kept []*api.Backup // newest first
}

var sunday = time.Date(2030, 12, 29, 20, 10, 0, 0, time.UTC)

func (h *timeline) add(b *api.Backup) {
	b.TakenAt = timestamppb.New(h.now)
	all := append([]*api.Backup{b}, h.kept...)
	kept := retained(all, b.Spec.Keep, h.now)
	h.kept = filter(all, func(b *api.Backup) bool { return kept[b] })
}

func drawSpec(t *rapid.T) *api.BackupSpec {
	count := func(most uint32) uint32 { return rapid.Uint32Range(0, most).Draw(t, "count") }
	intervals := []time.Duration{20 * time.Minute, time.Hour, 6 * time.Hour, day, 7 * day}
	return &api.BackupSpec{
		Every: durationpb.New(rapid.SampledFrom(intervals).Draw(t, "every")),
		Keep: &api.BackupKeep{
			Hourly: count(5), Daily: count(4), Weekly: count(3), Monthly: count(2), Yearly: count(2),
		},
	}
}

// A steady schedule keeps what the manual says, which is worked out here from the calendar, and little else.
func TestRetentionOfASteadySchedule(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		spec, h := drawSpec(t), &timeline{now: sunday}
		var made []*api.Backup
		for range rapid.IntRange(1, 150).Draw(t, "backups") {
			h.now = h.now.Add(spec.Every.AsDuration())
			made = append(made, &api.Backup{Spec: spec})
			h.add(made[len(made)-1])
		}
		most := 1
		for layout, count := range map[string]uint32{
			"2006-01-02 15": spec.Keep.Hourly, "2006-01-02": spec.Keep.Daily, "week": spec.Keep.Weekly,
			"2006-01": spec.Keep.Monthly, "2006": spec.Keep.Yearly,
		} {
			seen := map[string]bool{}
			for _, b := range slices.Backward(made) {
				name := b.TakenAt.AsTime().Format(layout)
				if layout == "week" {
					name = fmt.Sprint(b.TakenAt.AsTime().ISOWeek())
				}
				if !seen[name] && len(seen) < int(count) {
					seen[name] = true
					require.True(t, slices.Contains(h.kept, b), "the newest of %s is gone", name)
				}
			}
			most += int(count)
		}
		require.Same(t, made[len(made)-1], h.kept[0])
		require.LessOrEqual(t, len(h.kept), most)
	})
}

// Whatever a deployer does, the scheduled backups of earlier periods last as long as their own policy has promised.
func TestRetentionSurvivesADeployer(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		spec, h := drawSpec(t), &timeline{now: sunday}
		for range rapid.IntRange(1, 60).Draw(t, "backups") {
			h.now = h.now.Add(spec.Every.AsDuration())
			h.add(&api.Backup{Spec: spec, Size: 100})
		}
		before := h.kept
		verified := rapid.SampledFrom(before).Draw(t, "verified")
		verified.Check = &api.BackupCheck{Ok: true, At: timestamppb.New(h.now)}
		var asked []*api.Backup
		for range rapid.IntRange(1, 40).Draw(t, "provoked") {
			h.now = h.now.Add(time.Duration(rapid.IntRange(1, 600).Draw(t, "minutes")) * time.Minute)
			b := &api.Backup{Spec: spec, Size: 100}
			switch rapid.IntRange(0, 4).Draw(t, "how") {
			case 0:
				b.By, asked = "ci", append(asked, b)
			case 1:
				b.Size = 0
			case 2:
				b.Generation = 1
			case 3:
				b.Spec = &api.BackupSpec{Every: durationpb.New(time.Minute), Keep: &api.BackupKeep{}}
			case 4:
				b.Check = &api.BackupCheck{At: timestamppb.New(h.now)}
			}
			h.add(b)
			require.Same(t, b, h.kept[0])
		}
		require.True(t, slices.Contains(h.kept, verified))
		for _, b := range asked {
			require.True(t, slices.Contains(h.kept, b) || h.now.Sub(b.TakenAt.AsTime()) >= 48*time.Hour)
		}
		for i, b := range before {
			taken, today := b.TakenAt.AsTime(), h.now.Truncate(day)
			isLastOfDay := i == 0 || before[i-1].TakenAt.AsTime().Truncate(day).After(taken)
			if isLastOfDay && today.Sub(taken.Truncate(day)) < time.Duration(spec.Keep.Daily)*day {
				require.True(t, slices.Contains(h.kept, b), "the backup of %s is gone on %s", taken, h.now)
			}
		}
	})
}

func TestAFormerPolicyEnds(t *testing.T) {
	h := &timeline{now: sunday}
	for _, keep := range []*api.BackupKeep{{Daily: 10}, {Daily: 2}} {
		for range 10 {
			h.now = h.now.Add(day)
			h.add(&api.Backup{Spec: &api.BackupSpec{Every: durationpb.New(day), Keep: keep}})
		}
		require.Len(t, h.kept, int(keep.Daily))
	}
}

// Months and years are in UTC, also on a leader whose own calendar is already in the next one.
func TestPromiseIgnoresTheLeadersTimeZone(t *testing.T) {
	now := time.Date(2030, 12, 31, 20, 0, 0, 0, time.UTC).In(time.FixedZone("Tokyo", 9*3600))
	current := &api.BackupSpec{Keep: &api.BackupKeep{Hourly: 1}}
	newest := &api.Backup{Spec: current, TakenAt: timestamppb.New(now)}
	for _, keep := range []*api.BackupKeep{{Monthly: 1}, {Yearly: 1}} {
		old := &api.Backup{Spec: &api.BackupSpec{Keep: keep}, TakenAt: timestamppb.New(sunday)}
		require.True(t, retained([]*api.Backup{newest, old}, current.Keep, now)[old], "%v", keep)
	}
}
