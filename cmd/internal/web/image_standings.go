package web

import (
	"net/url"
	"strings"
	"time"

	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/verdict"
	"orch/internal/imagearchive"
)

// standingsEvery is the time between two lists of standings, which the leader has in its memory.
const standingsEvery = 5 * time.Second

// standingsTable returns the table that says whether the images that services run are up to date.
func standingsTable(cs *clusterState, all []*api.ImageStanding, q url.Values) *tree.Element {
	t := table{
		Title:   "In use",
		Columns: []string{"Image", "Used by", "Created", "State"},
		Empty:   empty{Title: "No images in use", Text: "No service runs in a container."},
	}
	now := time.Now()
	all = sortedByUrgency(all, func(s *api.ImageStanding) tone { return standingTone(s, now) })
	return pagedTable(t, "standings", all, q, func(s *api.ImageStanding) row {
		created := cell{Note: "unknown"}
		if s.CreatedAt != nil {
			created = cell{Text: ageOf(s.CreatedAt)}
		}
		return row{s.Stack + ":" + s.Services[0], []cell{
			{Text: s.Image, IsCode: true, Note: imagearchive.ShortID(s.Digest)},
			{Links: standingUsers(cs, s)}, created, standingCell(s, now),
		}}
	})
}

func standingTone(s *api.ImageStanding, now time.Time) tone {
	if s.State == api.ImageOutdated || s.FailingSince != nil || verdict.IsOldImage(s, now) {
		return warn
	}
	if s.State == api.ImageCurrent {
		return good
	}
	return idle
}

func standingCell(s *api.ImageStanding, now time.Time) cell {
	c := cell{State: badge{render.ImageState(s), standingTone(s, now)}, Note: render.ImageRemark(s, now)}
	if verdict.IsOldImage(s, now) {
		c.State.Text += ", but old"
	}
	if s.State == api.ImageOutdated {
		// The stack's page has the button that installs it.
		c.Links = []link{{"newer image seen " + ageOf(s.OutdatedSince), pathOf("stack", s.Stack)}}
	}
	return c
}

// standingUsers returns links to the services and jobs that run an image, themselves or in a sidecar.
func standingUsers(cs *clusterState, s *api.ImageStanding) (links []link) {
	for _, program := range s.Services {
		name, _, _ := strings.Cut(program, "/")
		user := link{Text: s.Stack + "/" + program}
		if svc := cs.service(spec.ServiceID(s.Stack, name)); svc != nil {
			user.Address = serviceAddress(&api.StackStatus{Stack: s.Stack}, svc)
		}
		links = append(links, user)
	}
	return links
}
