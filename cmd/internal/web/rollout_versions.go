package web

import (
	"cmp"
	"fmt"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/load"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

const (
	tilesPerVersion   = 24
	changesPerVersion = 3
)

// versionSide is the top of the column of one version.
type versionSide struct {
	Class, Label, Name string
	IsImage            bool
	Tasks, Source      string
	Values             []string // of the fields in which the versions differ
}

// rolloutVersions returns the card with the traffic split and both versions.
func rolloutVersions(
	cs *clusterState, status *api.RolloutStatus, traffic map[string]load.TrafficHistory,
) *tree.Element {
	r, hasTraffic := status.Rollout, len(traffic) > 0
	column := func(side versionSide, version string) *tree.Element {
		id := "version:" + side.Class
		tasks := cs.tasksOf(func(t *api.Task) bool {
			// The old column has the tasks of all other versions, such as those that a superseded rollout has left.
			return t.ServiceId == r.ServiceId && (t.Version == r.ToVersion) == (version == r.ToVersion)
		})
		side.Tasks = readyOf(tasks)
		items := append([]*tree.Element{element(id+":name", "rollout-side", side)},
			versionTiles(cs, id, side.Label, tasks)...)
		if hasTraffic {
			items = append(items, element(id+":figures", "rollout-figures", trafficFigures(traffic[version])))
		}
		return group(id, "version "+side.Class, items...)
	}
	old, new := versionSides(r)
	old.Source, new.Source = spec.SourceText(status.FromSource), spec.SourceText(status.ToSource)
	var split, oldColumn *tree.Element
	if r.From != nil && r.FromVersion != r.ToVersion {
		oldColumn = column(old, r.FromVersion)
		isReachable := len(r.To.GetPorts())+len(r.To.GetRoutes()) > 0
		hasClients := hasTraffic || isReachable
		if t := status.Traffic; t != nil && (hasClients || t.Steered) {
			split = element("split", "rollout-split", struct {
				*api.TrafficSplit
				rolloutTerms
			}{t, termsOf(r)})
		}
	}
	return card{}.element("versions", split, group("sides", "sides", oldColumn, column(new, r.ToVersion)))
}

func versionSides(r *api.Rollout) (old, new versionSide) {
	names, terms := versionNamesOf(r), termsOf(r)
	old = versionSide{Class: "old", Label: capitalized(terms.Old), Name: names.old, IsImage: names.areImages}
	new = versionSide{Class: "new", Label: capitalized(terms.New), Name: names.new, IsImage: names.areImages}
	if names.areImages {
		return old, new
	}
	old.Name, new.Name = fmt.Sprintf("Before release %d", r.Release), fmt.Sprintf("Release %d", r.Release)
	changes := taskChanges(r)
	if image := r.To.GetTask().GetImage(); image != "" && image == r.From.GetTask().GetImage() {
		old.Values, new.Values = []string{spec.ShortImage(image)}, []string{spec.ShortImage(image)}
	}
	for _, c := range changes[:min(len(changes), changesPerVersion)] {
		from, to := differingParts(cmp.Or(c.Old, "not set"), cmp.Or(c.New, "not set"))
		old.Values, new.Values = append(old.Values, c.Path+": "+from), append(new.Values, c.Path+": "+to)
	}
	if n := len(changes) - changesPerVersion; n > 0 {
		more := "and " + cli.Counted(n, "more difference")
		old.Values, new.Values = append(old.Values, more), append(new.Values, more)
	}
	return old, new
}

// differingParts shortens two long values to the place where they start to differ.
func differingParts(a, b string) (string, string) {
	const (
		width = 32 // the most characters that are shown of a value
		lead  = 12 // how many of them come before the first difference
	)
	x, y := []rune(a), []rune(b)
	same := 0
	for same < min(len(x), len(y)) && x[same] == y[same] {
		same++
	}
	part := func(text []rune) string {
		if same > lead && max(len(x), len(y)) > width {
			text = append([]rune("…"), text[same-lead:]...)
		}
		if len(text) > width {
			return string(text[:width-1]) + "…"
		}
		return string(text)
	}
	return part(x), part(y)
}

func readyOf(tasks []*api.Task) string {
	if len(tasks) == 0 {
		return "no tasks"
	}
	ready := 0
	for _, t := range tasks {
		if taskBadge(t).Tone == good {
			ready++
		}
	}
	return fmt.Sprintf("%d of %d ready", ready, len(tasks))
}

// versionTiles returns the tiles of a version's tasks. If there are too many, those that aren't ready come first, and
// a link leads to the rest.
func versionTiles(cs *clusterState, id, label string, tasks []*api.Task) []*tree.Element {
	var more *tree.Element
	if n := len(tasks) - tilesPerVersion; n > 0 {
		unready := filtered(tasks, func(t *api.Task) bool { return !state.Ready(t) })
		tasks = append(unready, filtered(tasks, state.Ready)...)[:tilesPerVersion]
		more = element(id+":more", "rollout-more",
			link{cli.Counted(n, "more task"), pathOf("service", tasks[0].ServiceId)})
	}
	withoutStack := func(t *api.Task) string { return taskName(t.SlotId) }
	return []*tree.Element{cs.tiles(id+":tiles", label+" tasks", tasks, withoutStack), more}
}
