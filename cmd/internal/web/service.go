package web

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// service is the view of a service: what is wrong with it, its charts, tasks, log and configuration. A job has its own
// view.
func (s *session) service(id string, q url.Values) content {
	job := s.job(id, q)
	var usage recent[api.GetUsageResponse]
	var explanation recent[api.Explanation]
	var scaling serviceScaling
	var details serviceDetails
	var rollback serviceRollback
	var source runningSource
	history := newLongHistory(pathOf("service", id), q)
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		svc := cs.service(id)
		switch {
		case svc == nil:
			return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no service %q", id))
		case svc.Mode == api.ModeJob:
			return job(ctx, cs)
		}
		v := cs.verdictOf(id)
		if !v.IsHealthy() || v.Change.State != api.ChangeNone {
			s.loadExplanation(ctx, &explanation, id, v.Entry().Badge+v.Why())
		} else {
			explanation = recent[api.Explanation]{}
		}
		s.loadServiceUsage(ctx, &usage, id)
		tasks := cs.tasksOf(func(t *api.Task) bool { return t.ServiceId == id })
		rollout := s.rolloutBelowVerdict(ctx, cs, id)
		rollout.Comparison = compareVersions(svc.Rollout, usage.response, usage.err)
		s.loadDetails(ctx, &details, cs, id)
		head := serviceHeading(cs, id, tasks, details)
		// noRollback is a notice with the error if the cluster can't tell whether a rollback is possible, or else nil.
		back, noRollback := rollback.button(ctx, s.client, cs, id)
		head.Buttons = append(head.Buttons, back...)
		stack, _ := spec.SplitServiceID(id)
		if !isRolloutOpen(svc.Rollout) { // otherwise its notice has both sources
			head.Facts = append(head.Facts, source.serviceFact(ctx, s.client, cs.stack(stack), svc.Name))
		}
		items := []*tree.Element{
			head.element(), serviceVerdict(cs, id, explanation.response), serviceWarnings(svc, v),
			rollout.element("rollout:" + id), noRollback,
		}
		items = append(items, scaling.elements(ctx, s.client, id, svc)...)
		items = append(items, history.choices())
		memoryLimit := commonMemoryLimit(details, tasks...)
		if history.isChosen() {
			request := &api.GetHistoryRequest{Service: id}
			items = append(items, history.charts(ctx, s.client, request, serviceHistoryCharts))
		} else if charts := serviceCharts(usage, id, svc.Autoscale != nil, memoryLimit); charts != nil {
			items = append(items, charts)
		} else {
			none := element("charts:none", "service-silent", "The nodes have reported no usage for the last hour.")
			items = append(items, group("no-charts", "history", none))
		}
		items = append(items,
			taskList(cs, tasks, usage.response, pathOf("service", id), q),
			logCard(pathOf("service", id), q, "span-8"))
		items = append(items, serviceConfiguration(details)...)
		items = append(items, diagnosisFolds(cs, id, explanation)...)
		return pageOf(items...), nil
	}
}

func serviceHeading(cs *clusterState, id string, tasks []*api.Task, details serviceDetails) heading {
	svc := cs.service(id)
	stack, name := spec.SplitServiceID(id)
	h := heading{Title: name, State: serviceBadge(cs.stack(stack), svc)}
	if !render.IsAsleep(svc) {
		h.Facts = append(h.Facts, fact{"Ready", cell{Text: fmt.Sprintf("%d of %d", svc.Ready, svc.Want)}})
	}
	h.Facts = append(h.Facts, serviceImageFacts(svc, tasks, cs.tasks.Images)...)
	urls := mapped(svc.Urls, urlLink)
	ports := mapped(publishedPorts(svc), func(port string) link { return link{Text: port} })
	h.Facts = append(h.Facts,
		fact{cli.Plural(len(urls), "URL"), cell{Links: urls}}, fact{cli.Plural(len(ports), "Port"), cell{Links: ports}})
	if r := svc.Rollout; r != nil {
		text := rolloutStateOf(&api.RolloutStatus{Rollout: r, Status: svc}).badge.Text
		h.Facts = append(h.Facts, fact{"Latest " + termsOf(r).Noun, cell{Text: text, Address: pathOf("rollout", id)}})
	}
	// An operator who is limited to some stacks may lack a grant that the service needs. Only its details tell.
	isLimited := len(cs.info.Stacks) > 0
	knowsGrants := !isLimited || details.err == nil
	if why := details.response.GetDeployRefusal(); why != "" {
		h.Text = "You need a grant to scale or restart it. " + strings.Join(strings.Fields(why), " ")
	} else if knowsGrants && !cs.stack(stack).Stopped {
		h.Buttons = cs.offer(serviceButtons(id, svc)...)
	}
	return h
}

// serviceImageFacts returns the images that the tasks run. The service's own comes last: during a rollout, few tasks or
// none have it yet.
func serviceImageFacts(svc *api.ServiceStatus, tasks []*api.Task, imageByTask map[string]string) (all []fact) {
	own, counts := spec.ShortImage(svc.Image), map[string]int{}
	var others []string
	for _, t := range tasks {
		if image := spec.ShortImage(imageByTask[t.Id]); image != "" && state.Wanted(t) {
			counts[image]++
			if image != own && !slices.Contains(others, image) {
				others = append(others, image)
			}
		}
	}
	if len(others) == 0 {
		return []fact{{"Image", cell{Text: own, IsCode: true}}}
	}
	add := func(label, image string) {
		all = append(all, fact{label + ", " + cli.Counted(counts[image], "task"), cell{Text: image, IsCode: true}})
	}
	for _, image := range others {
		add("Image", image)
	}
	// An operator's rollback is a rollout of its own, whose ToVersion is the earlier version. A failed or aborted
	// rollout turns around instead, which sets the service's version back to FromVersion.
	if svc.Rollout != nil && (render.IsOperatorRollback(svc.Rollout) || svc.Version == svc.Rollout.FromVersion) {
		add("Restored image", own)
	} else {
		add("New image", own)
	}
	return all
}

func serviceButtons(id string, svc *api.ServiceStatus) (all []button) {
	fields := map[string]string{"service": id}
	if svc.Autoscale != nil {
		all = autoscaleButtons(id, svc)
	} else if svc.Mode == api.ModeReplicated {
		all = append(all, button{Label: "Scale", Action: "scale", Fields: fields, Dialog: &question{
			Title:   "Scale " + id,
			Text:    []string{"This creates a new release. With 0 replicas, the service stops serving."},
			Inputs:  []input{{Name: "replicas", Label: "Replicas", Type: "number", Value: strconv.Itoa(int(svc.Want))}},
			Confirm: "Scale",
		}})
	}
	return append(all, button{Label: "Restart", Style: danger, Action: "restart", Fields: fields, Dialog: &question{
		Title:   "Restart " + id + "?",
		Text:    []string{"All of its tasks will be replaced, following the service's update policy."},
		Confirm: "Restart the service",
	}})
}

func publishedPorts(svc *api.ServiceStatus) []string {
	return mapped(svc.Ports, func(p *api.PortSpec) string { return fmt.Sprintf("%d/%s", p.Publish, p.Protocol) })
}
