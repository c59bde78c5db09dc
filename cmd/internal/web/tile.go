package web

import (
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// tile is a task, or several, in the color of its state.
type tile struct {
	Address, Name, Title string
	State                badge
	IsNew                bool // it has the version that a rollout is bringing
}

// tiles returns a tile for each task. The label names the list for screen readers.
func (s *clusterState) tiles(id, label string, tasks []*api.Task, nameOf func(*api.Task) string) *tree.Element {
	items := mapped(tasks, func(t *api.Task) *tree.Element {
		return element("tile:"+t.Id, "tile", s.tile(t, nameOf(t)))
	})
	return element(id, "tiles", label, items...)
}

func (s *clusterState) tile(t *api.Task, name string) tile {
	st := taskBadge(t)
	title := t.Id + ": " + st.Text
	if why := api.TaskReason(t); why != "" {
		title += ": " + why
	}
	return tile{pathOf("task", t.Id), name, title, st, s.isNew(t)}
}

// isNew reports whether a task has the new version of a rollout that is in progress or halted.
func (s *clusterState) isNew(t *api.Task) bool {
	r := s.service(t.ServiceId).GetRollout()
	bringsNewVersion := isRolloutOpen(r) && !render.IsOperatorRollback(r) && r.FromVersion != r.ToVersion
	return bringsNewVersion && t.Version == r.ToVersion
}
