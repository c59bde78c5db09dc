package web

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/verdict"
)

// stack is the view of a stack: its services and what they depend on, its routes, volumes and releases.
func (s *session) stack(name string) content {
	var releases stackReleases
	var refresh stackRefresh
	var listed listedVolumes
	operations := &volumesView{session: s}
	canaries := canaryTraffic{}
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		st := cs.stack(name)
		if st == nil {
			return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no stack %q", name))
		}
		releases.refresh(ctx, s.client, cs, st)
		var volumes *tree.Element
		if len(releases.newest.GetVolumes()) > 0 {
			s.loadVolumes(ctx, &listed, &api.ListVolumesRequest{Stack: name})
			volumes = stackVolumes(name, listed)
		}
		head := stackHeading(cs, st)
		refresh.loadStandings(ctx, s.client, st)
		refreshButton, refreshNotice := refresh.button(ctx, s.client, cs, st)
		head.Buttons = append(head.Buttons, refreshButton...)
		items := []*tree.Element{head.element(), stackVerdict(cs, st), refreshNotice}
		items = append(items, operations.running(ctx, cs, listed.response.GetVolumes())...)
		for _, svc := range st.Services {
			id := spec.ServiceID(name, svc.Name)
			n := s.rolloutBelowVerdict(ctx, cs, id)
			n.Comparison = canaries.compare(ctx, s.client, svc.Rollout)
			items = append(items, n.element("rollout:"+id))
		}
		items = append(items, stackServices(st, refresh.outdatedNotes()), s.stackRoutes(ctx, cs, st))
		var dependencies *tree.Element
		if g := graphOf(st, releases.newest); len(g.Boxes) > 0 {
			dependencies = card{Title: "Dependencies"}.element("dependencies", element("graph", "graph", g))
		}
		if dependencies == nil && volumes == nil {
			return pageOf(append(items, releases.list)...), nil
		}
		return pageOf(append(items,
			group("history", "span-7", releases.list), group("parts", "column span-5", dependencies, volumes),
		)...), nil
	}
}

func stackHeading(cs *clusterState, st *api.StackStatus) heading {
	var urls cell
	for _, svc := range st.Services {
		urls.Links = append(urls.Links, mapped(svc.Urls, urlLink)...)
	}
	const shown = 4 // the table of routes has the others
	if len(urls.Links) > shown {
		urls.Links = append(urls.Links[:shown], link{fmt.Sprintf("%d more", len(urls.Links)-shown), "#routes"})
	}
	h := heading{Title: st.Stack, State: stackBadge(st), Facts: []fact{
		{"Release", cell{Text: fmt.Sprint(servingRelease(st))}},
		{"Tasks", cell{Text: readyTasks(st)}},
		{"Expires", cell{Text: dayAndMinute(st.ExpiresAt)}},
		{"URLs", urls},
	}, Buttons: linkButton("Events", eventFilter{Stack: st.Stack}.address(""))}
	fields := map[string]string{"stack": st.Stack}
	switch {
	case st.Removed:
		return h // it can be neither started nor stopped
	case st.Stopped:
		start := button{Label: "Start", Style: primary, Action: "start", Fields: fields}
		h.Buttons = append(h.Buttons, cs.offer(start)...)
	default:
		dialog := &question{
			Title: "Stop stack " + st.Stack + "?", Confirm: "Stop the stack",
			Text: []string{"All of its tasks stop. Its releases and volumes are kept, and you can start it again."},
		}
		stop := button{Label: "Stop", Style: danger, Action: "stop", Fields: fields, Dialog: dialog}
		h.Buttons = append(h.Buttons, cs.offer(stop)...)
	}
	return h
}

// stackServices returns the table of a stack's services. imageNotes has remarks on their images, by name.
func stackServices(st *api.StackStatus, imageNotes map[string]string) *tree.Element {
	var rows, jobs []row
	for _, svc := range st.Services {
		state := cell{State: serviceBadge(st, svc), Note: serviceNote(st, svc)}
		image := cell{Text: serviceImage(svc, spec.ShortImage), IsCode: true, Note: imageNotes[svc.Name]}
		if svc.Image == "" {
			image = cell{Note: svc.Runtime}
		}
		r := svc.Rollout
		isReplacingVersion := r != nil && r.Outcome == "" && r.FromVersion != ""
		if isReplacingVersion && r.Phase != api.PhaseRollback {
			image.Note = fmt.Sprintf("rolling out: %d of %d updated", svc.Updated, svc.Want)
			if render.IsOperatorRollback(r) {
				image.Note = fmt.Sprintf("%d of %d rolled back", svc.Updated, svc.Want)
			}
		}
		name := cell{Text: svc.Name, Address: serviceAddress(st, svc), Note: strings.Join(publishedPorts(svc), ", ")}
		if svc.Mode == api.ModeJob {
			jobs = append(jobs, row{svc.Name, []cell{name, state, {Note: "job"}, image}})
		} else {
			rows = append(rows, row{svc.Name, []cell{name, state, readyCell(svc), image}})
		}
	}
	return table{
		Title: "Services", Class: "stack-services", Columns: []string{"Service", "State", "Ready", "Image"},
		Empty: empty{Title: "This stack has no services"},
	}.element("services", append(rows, jobs...))
}

// serviceNote returns the reason for the badge of a service on its stack's page, or else its warning.
func serviceNote(st *api.StackStatus, svc *api.ServiceStatus) string {
	v := verdict.OfService(st, svc)
	if v.IsHealthy() && v.Change.State == api.ChangeFailedRestored {
		return verdict.WithClosedRoutes(svc.Warning, svc) // the stack's verdict says why the release has failed
	}
	return verdict.WithClosedRoutes(cmp.Or(whyText(v), svc.Warning), svc)
}

// readyCell returns the ready tasks of a service, and what decides their count if the playbook doesn't.
func readyCell(svc *api.ServiceStatus) (c cell) {
	if !render.IsAsleep(svc) {
		c.Text = fmt.Sprintf("%d/%d", svc.Ready, svc.Want)
	}
	if svc.Pinned {
		c.Note = "pinned"
	} else if a := svc.Autoscale; a != nil {
		c.Note = fmt.Sprintf("autoscales: %d to %d", a.Min, a.Max)
	}
	return c
}

// stackRoutes returns the routes of a stack, or nil if it has none.
func (s *session) stackRoutes(ctx context.Context, cs *clusterState, st *api.StackStatus) *tree.Element {
	if !slices.ContainsFunc(st.Services, func(svc *api.ServiceStatus) bool { return len(svc.Urls) > 0 }) {
		return nil
	}
	r, err := clients.Call(ctx, s.client.ListRoutes, &api.ListRoutesRequest{})
	if err != nil {
		return failedPart("routes", err)
	}
	own := filtered(r.Routes, func(r *api.RouteStatus) bool {
		stack, _ := spec.SplitServiceID(r.Service)
		return stack == st.Stack
	})
	return cs.routeTable(card{Title: "Routes", More: link{"All routes", routesSection.Address}}, own, r.Routes)
}

func stackVolumes(stack string, listed listedVolumes) *tree.Element {
	if listed.err != nil {
		return failedPart("volumes", listed.err)
	}
	r := listed.response
	var rows []row
	for i, v := range r.Volumes {
		state := cell{State: badgeOf(render.VolumeCondition(v)), Note: v.Problem}
		if v.Row.Busy() {
			doing, _ := render.VolumeState(v)
			state.State = badgeOf(doing)
		}
		if _, isSilent := r.Silent[v.Node]; isSilent && state.State.Tone == good {
			state = cell{State: badge{"unknown", warn}, Note: "its node is not responding"}
		}
		name := cell{Text: strings.TrimPrefix(v.Id, stack+"/"), Address: pathOf("volume", v.Id), Note: "on " + v.Node}
		rows = append(rows, row{fmt.Sprint(i), []cell{name, state}})
	}
	return table{
		Title: "Volumes", Class: "stack-volumes", Columns: []string{"Volume", "State"},
		Empty: empty{Title: "No task has used a volume yet"},
	}.element("volumes", rows)
}
