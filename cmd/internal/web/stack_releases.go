package web

import (
	"context"
	"fmt"
	"slices"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/verdict"
)

const (
	// unfoldedReleases is the number of releases that are visible without a click.
	unfoldedReleases = 5
	// releasesEvery is the longest time for which the releases are cached: snapshots come and go without a release.
	releasesEvery = time.Minute
)

// stackReleases caches the releases of a stack, which are large.
type stackReleases struct {
	list    *tree.Element
	newest  *api.StackSpec // nil: unknown
	version string         // of what list depends on
	at      time.Time
}

func (c *stackReleases) refresh(ctx context.Context, client clients.Cluster, cs *clusterState, st *api.StackStatus) {
	mayRollBack := cs.may("rollback", st.Stack) && !st.Removed
	version := fmt.Sprint(st.Release, st.Outcome, st.Phase, st.Stopped, mayRollBack)
	if version == c.version && cs.at.Sub(c.at) < releasesEvery {
		return
	}
	r, err := clients.Call(ctx, client.ListReleases, &api.ListReleasesRequest{Stack: st.Stack})
	if err != nil {
		c.list = failedPart("releases", err)
		c.version = "" // so that the next frame tries again
		return
	}
	previews, cancel := context.WithTimeout(ctx, recentTimeout) // for all of them
	defer cancel()
	var items []*tree.Element
	for i, release := range r.Releases {
		source := state.OwnSource(release)
		item := releaseItem{
			Release: release, State: badgeOf(render.ReleaseState(release)), When: dayAndMinute(release.CreatedAt),
			IsNewest: i == 0, Code: spec.SourceText(source), CodeLabel: spec.SourceLabel(source),
			Warnings: rollout.RegressionTexts(release),
		}
		if i == 0 {
			c.newest = release.Spec
			item.IsExplained = hasFailedOrPaused(verdict.OfStack(st)) && release.Reason == st.Reason
		} else if mayRollBack {
			item.Buttons = cs.offer(rollbackButton(previews, client, st, r.Releases[0], release)...)
		}
		if i+1 < len(r.Releases) {
			item.Previous = r.Releases[i+1].Number
			item.Changes = releaseChanges(r.Releases[i+1].Spec, release.Spec)
		}
		items = append(items, element(fmt.Sprint("release:", release.Number), "release", item))
	}
	if len(items) > unfoldedReleases {
		older := slices.Clone(items[unfoldedReleases:])
		items = append(items[:unfoldedReleases],
			element("older", "older-releases", cli.Counted(len(older), "older release"), older...))
	}
	c.list = card{Title: "Releases"}.element("releases", items...)
	c.version = version
	c.at = cs.at
}

// runningSource caches the code that a stack runs.
type runningSource struct{ recent[api.Source] }

func (r *runningSource) load(ctx context.Context, c clients.Cluster, st *api.StackStatus) {
	key := fmt.Sprintln(st.Release, st.Outcome, st.Phase, st.Stopped, st.Ahead)
	r.refresh(ctx, key, releasesEvery, func(ctx context.Context) (*api.Source, error) {
		return render.RunningSource(ctx, c, st)
	})
}

// commitCell returns the commit that a stack runs.
func (r *runningSource) commitCell(ctx context.Context, c clients.Cluster, st *api.StackStatus) cell {
	r.load(ctx, c, st)
	if r.err != nil {
		return cell{Text: "unavailable"}
	}
	return cell{Text: render.CommitCell(r.response), IsCode: true}
}

// serviceFact returns the source of one service of a stack.
func (r *runningSource) serviceFact(ctx context.Context, c clients.Cluster, st *api.StackStatus, service string) fact {
	r.load(ctx, c, st)
	if r.err != nil {
		return fact{"Source", cell{Text: "unavailable"}}
	}
	source := spec.ServiceSource(r.response, service)
	return fact{spec.SourceLabel(source), cell{Text: spec.SourceText(source), IsCode: true}}
}

type releaseItem struct {
	*api.Release
	State       badge
	When        string
	Code        string
	CodeLabel   string
	IsNewest    bool
	IsExplained bool     // the top of the page has its reason
	Previous    uint64   // the release that Changes compares it with; 0: none is kept
	Warnings    []string // about failed requests
	Changes     []releaseChange
	Buttons     []offered
}

type releaseChange struct {
	Title, Effect string
	Fields        []*api.FieldChange
}

func releaseChanges(old, new *api.StackSpec) (all []releaseChange) {
	verbs := map[string]string{api.ChangeCreate: "Added", api.ChangeUpdate: "Changed", api.ChangeDelete: "Removed"}
	for _, c := range spec.Changes(old, new) {
		title := fmt.Sprintf("%s %s %s", verbs[c.Action], c.Kind, c.Name)
		all = append(all, releaseChange{title, render.Effect(c), render.ChangedFields(c)})
	}
	return all
}
