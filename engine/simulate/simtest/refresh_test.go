package simtest_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/image/refresh"
	"orch/engine/image/tags"
	"orch/engine/monitor/event"
	"orch/engine/monitor/webhook"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/spec/hours"
	"orch/engine/state"
	"orch/internal/span"
	"orch/internal/testseed"
)

var refreshYear = flag.Bool("refresh-year", false, "TestRefreshesOverTime simulates a year with 50 stacks")

const (
	day  = 24 * time.Hour
	week = 7 * day
)

// TestRefreshesOverTime pushes an image under each tag every week, and checks each automatic refresh of the stacks.
// With -refresh-year -v, it reports the figures of a year.
func TestRefreshesOverTime(t *testing.T) {
	stacks, weeks := 8, 5
	if *refreshYear {
		stacks, weeks = 50, 52
	}
	f := newFleet(t, stacks)
	for range weeks {
		f.pushForAWeek()
	}
	// A last round of good images leaves nothing outdated, whatever has failed before.
	for _, tag := range f.tags {
		f.push(tag, false)
	}
	f.advance(2 * week)
	for _, st := range f.State.View().Stacks() {
		for _, u := range tags.Uses(f.State.View(), st.Name) {
			require.Equal(t, f.newestGood[u.Tag], u.Digest, "%s of stack %s", u.Tag, u.Stack)
		}
	}
	entries := f.Entries
	f.advance(3 * day)
	require.LessOrEqual(t, f.lastWritten, entries, "an idle cluster writes nothing about tags or refreshes")

	require.NotZero(t, f.outcomes[api.OutcomeSucceeded])
	require.NotZero(t, f.outcomes[api.OutcomeRolledBack])
	require.NotZero(t, f.backups)
	require.Len(t, f.outcomes, 2, "each refresh succeeds or is rolled back")
	t.Logf("%d stacks, %d tags, %s: %d images pushed, %d of them bad", stacks, len(f.tags),
		span.Coarse(f.Now.Sub(simulate.Epoch)), len(f.pushedAt)-len(f.tags), len(f.bad))
	t.Logf("refreshes: %v, with %d backups", f.outcomes, f.backups)
	t.Logf("longest time from the push of a good image until a service had it or a newer one, by policy: %v", f.longest)
	t.Logf("events for default webhooks: %v", f.messages)
	t.Logf("requests of the checks to the registry: %+v; images that drafts have read there: %d",
		f.RegistryRequests(), f.nodes.described)
}

// fleet is a cluster of many stacks with policies, and what a test has seen of their refreshes.
type fleet struct {
	*simulate.World
	t     *testing.T
	rand  *rand.Rand
	tags  []string
	nodes plainImages

	pushedAt   map[string]time.Time   // by digest
	bad        map[string]bool        // by digest
	good       map[string][]time.Time // when good images were pushed, by tag
	newestGood map[string]string      // digests, by tag

	installed   map[string]bool // by stack and image
	outcomes    map[string]int
	backups     int
	longest     map[string]time.Duration // by policy
	messages    map[string]int           // by type of the event
	overdue     map[string]bool          // by stack
	lastWritten int                      // number of the last entry about a tag or a release
}

var fleetPolicies = []*api.RefreshPolicy{
	{Hours: "02:00-05:00", MinAge: simulate.Duration(day)},
	{Hours: "Mon-Fri 09:00-16:00 Europe/Berlin", MinAge: simulate.Duration(3 * day)},
	{Hours: "Sun 01:00-05:00 America/New_York", MinAge: simulate.Duration(3 * day)},
}

func newFleet(t *testing.T, stacks int) *fleet {
	f := &fleet{
		World: simtest.New(), t: t, rand: testseed.Rand(t),
		pushedAt: map[string]time.Time{}, bad: map[string]bool{}, good: map[string][]time.Time{},
		newestGood: map[string]string{}, installed: map[string]bool{}, outcomes: map[string]int{},
		longest: map[string]time.Duration{}, messages: map[string]int{}, overdue: map[string]bool{},
	}
	f.Quick = true
	f.DraftRefresh = func(step *refresh.Step) (*api.Command, error) {
		c, err := draftRefresh(f.World, &f.nodes, step)
		require.NoError(t, err)
		return c, nil
	}
	for i, arch := range []string{"amd64", "amd64", "arm64"} {
		facts := &api.NodeFacts{Os: "linux", Arch: arch, CpusMilli: 8000, Memory: 16 << 30}
		require.NoError(t, f.NodeUp(&api.Node{Id: fmt.Sprint("n", i), Facts: facts}))
	}
	require.NoError(t, f.AddTarget("offsite", week))
	for i := range stacks {
		_, err := f.Apply(f.newStack(i), "run")
		require.NoError(t, err)
	}
	f.advance(time.Hour)
	f.Committed = f.check
	return f
}

// newStack returns a stack with a web server. Half of those have a tag of their own, and the others share three. Every
// third stack also has a database.
func (f *fleet) newStack(i int) *api.StackSpec {
	policy := fleetPolicies[f.rand.IntN(len(fleetPolicies))]
	service := func(name, tag string, replicas int32) *api.ServiceSpec {
		if !slices.Contains(f.tags, tag) {
			f.tags = append(f.tags, tag)
			f.push(tag, false)
		}
		return &api.ServiceSpec{
			Name: name, Mode: api.ModeReplicated, Replicas: replicas, Refresh: policy,
			Task: &api.TaskSpec{
				Runtime: api.RuntimeDocker, Image: tag + "@" + f.newestGood[tag], KeepImageVolumes: true,
			},
			Update: &api.RolloutPolicy{OnFailure: api.OnFailureRollback, Monitor: simulate.Duration(time.Minute)},
		}
	}
	tag := fmt.Sprintf("app%d:1", i)
	if i%2 == 0 {
		tag = fmt.Sprintf("shared%d:1", i/2%3)
	}
	s := &api.StackSpec{Name: fmt.Sprint("s", i), Services: []*api.ServiceSpec{service("web", tag, 2)}}
	if i%3 == 0 {
		db := service("db", "postgres:17", 1)
		mount(f.t, s, db, "data")
		s.Services = append(s.Services, db)
		declareBackup(f.t, s, db, []string{"offsite", "every:168h", "hourly:2"})
	}
	return s
}

func (f *fleet) advance(d time.Duration) {
	require.NoError(f.t, f.Advance(d))
	f.countOverdueStacks()
}

// countOverdueStacks counts the stacks that have become outdated for so long that doctor's note goes to webhooks.
func (f *fleet) countOverdueStacks() {
	isOverdue := func(s *api.ImageStanding) bool {
		return s.State == api.ImageOutdated && f.Now.Sub(s.OutdatedSince.AsTime()) >= 2*week
	}
	for _, st := range f.State.View().Stacks() {
		wasOverdue := f.overdue[st.Name]
		f.overdue[st.Name] = slices.ContainsFunc(f.Standings(st.Name), isOverdue)
		if f.overdue[st.Name] && !wasOverdue {
			f.messages["image_outdated"]++
		}
	}
}

// pushForAWeek pushes an image under each tag, in a random order. One in ten is bad.
func (f *fleet) pushForAWeek() {
	for _, i := range f.rand.Perm(len(f.tags)) {
		isBad := f.rand.IntN(10) == 0 || len(f.bad) == 0 // even a short run has one
		f.push(f.tags[i], isBad)
		f.advance(week / time.Duration(len(f.tags)))
	}
}

func (f *fleet) push(tag string, isBad bool) {
	digest := simulate.Digest(fmt.Sprint(len(f.pushedAt)))
	f.Push(tag, digest, map[string]string{"linux/amd64": digest + "1", "linux/arm64": digest + "2"})
	f.pushedAt[digest] = f.Now
	if isBad {
		f.bad[digest] = true
		f.Break(tag+"@"+digest, "exited with code 1", -1, -1)
		return
	}
	f.good[tag] = append(f.good[tag], f.Now)
	f.newestGood[tag] = digest
}

// check looks at each entry.
func (f *fleet) check(v state.View, deltas []state.Delta) error {
	for _, d := range deltas {
		for _, e := range event.Describe(d) {
			e.Time = timestamppb.New(f.Now)
			if webhook.Wants(&api.Webhook{Name: "chat"}, e) {
				f.messages[e.Type]++
			}
		}
		switch after := d.After.(type) {
		case *api.Tag:
			f.lastWritten = f.Entries
		case *api.Release:
			f.lastWritten = f.Entries
			before, _ := d.Before.(*api.Release)
			if before == nil {
				f.checkStart(v, after)
			}
			if before.GetOutcome() != after.Outcome {
				f.noteEnd(v, after)
			}
		}
	}
	return nil
}

// changes returns the services to which a release gives another image than its predecessor that succeeded, with the
// digests that they had there.
func changes(v state.View, r *api.Release) map[*api.ServiceSpec]string {
	all := map[*api.ServiceSpec]string{}
	for _, earlier := range slices.Backward(v.Releases(r.Stack)) {
		if earlier.Number >= r.Number || earlier.Outcome != api.OutcomeSucceeded {
			continue
		}
		for _, svc := range r.Spec.Services {
			if old := spec.Find(earlier.Spec.Services, svc.Name).Task.Image; old != svc.Task.Image {
				_, all[svc], _ = strings.Cut(old, "@")
			}
		}
		break
	}
	return all
}

func (f *fleet) checkStart(v state.View, r *api.Release) {
	t := f.t
	require.True(t, r.Refresh.GetAutomatic())
	require.Len(t, v.OpenReleases(), 1, "stacks go one at a time")
	changed := changes(v, r)
	require.NotEmpty(t, changed)
	for svc := range maps.Keys(changed) {
		what := fmt.Sprintf("%s/%s at %s", r.Stack, svc.Name, f.Now)
		window, err := hours.Parse(svc.Refresh.Hours)
		require.NoError(t, err)
		require.True(t, window.After(f.Now, 0).Equal(f.Now), "%s is outside its window", what)

		_, digest, _ := strings.Cut(svc.Task.Image, "@")
		age := f.Now.Sub(f.pushedAt[digest])
		require.GreaterOrEqual(t, age, svc.Refresh.MinAge.AsDuration(), "%s is too young", what)
		require.True(t, f.pushedAt[digest].After(f.pushedAt[changed[svc]]), "%s gets an older image", what)
		require.False(t, f.installed[r.Stack+digest], "%s gets an image again", what)
		f.installed[r.Stack+digest] = true

		if len(svc.Task.Mounts) > 0 {
			require.Len(t, r.Refresh.Backups, 1, "%s has no backup", what)
			b := v.Backup(r.Refresh.Backups[0].Volume, r.Refresh.Backups[0].Id)
			require.Equal(t, api.VolumeID(r.Stack, "data"), b.GetSubject())
			require.Less(t, f.Now.Sub(b.TakenAt.AsTime()), 2*time.Hour, "%s has an old backup", what)
			require.Equal(t, r.Number-1, b.Release, "%s has a backup from before the last release", what)
			f.backups++
		}
	}
}

// noteEnd counts the outcome of a refresh, and measures for how long its services have been outdated.
func (f *fleet) noteEnd(v state.View, r *api.Release) {
	f.outcomes[r.Outcome]++
	if r.Outcome != api.OutcomeSucceeded {
		return
	}
	for svc, oldDigest := range changes(v, r) {
		pushes := f.good[spec.WithoutDigest(svc.Task.Image)]
		firstNewer := slices.IndexFunc(pushes, f.pushedAt[oldDigest].Before)
		policy := fmt.Sprintf("%q after %s", svc.Refresh.Hours, span.Coarse(svc.Refresh.MinAge.AsDuration()))
		if hasRollbackSince(v, r.Stack, pushes[firstNewer]) {
			policy += " with a rollback"
		}
		f.longest[policy] = max(f.longest[policy], f.Now.Sub(pushes[firstNewer]).Round(time.Hour))
	}
}

func hasRollbackSince(v state.View, stack string, since time.Time) bool {
	return slices.ContainsFunc(v.Releases(stack), func(r *api.Release) bool {
		return r.Outcome == api.OutcomeRolledBack && r.CreatedAt.AsTime().After(since)
	})
}
