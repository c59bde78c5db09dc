package clusterapi

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
	"orch/internal/spelling"
)

// notFound returns the error for an unknown name. It suggests a similar name or the command that
// lists them.
func notFound(v state.View, noun, name string) error {
	if services := servicesWithSidecar(v, name); noun == "service" && len(services) > 0 {
		return connect.NewError(connect.CodeNotFound, fmt.Errorf(
			"%q is a sidecar, which runs in the tasks of %s: name a service instead", name, prose.List(services)))
	}
	hint := "`orch " + noun + " ls` lists them"
	if noun == "task" {
		hint = "`orch ps --all` lists them"
	}
	if near := nearest(v, noun, name); near != "" {
		hint = fmt.Sprintf("did you mean %q?", near)
	}
	return connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no %s %q; %s", noun, name, hint))
}

// nearest returns the existing name that is most similar, or "".
func nearest(v state.View, noun, name string) string {
	var known []string
	switch noun {
	case "stack":
		known = spec.Names(v.Stacks())
	case "service":
		return cmp.Or(nearestService(v, name), nearestSidecar(v, name))
	case "job":
		if near := nearestService(v, name); v.Service(near).GetSpec().GetMode() == api.ModeJob {
			return near
		}
	case "task":
		return nearestTask(v, name)
	case "node":
		known = spec.Names(v.Nodes())
	case "secret":
		for _, s := range v.Secrets() {
			switch originOf(s) {
			case setForCluster:
				known = append(known, s.Name)
			case setForStack:
				known = append(known, state.SecretID(s.Stack, s.Name))
			}
		}
	case "route":
		for _, r := range routeStatuses(v, time.Time{}) { // the time only matters for their certificates
			known = append(known, r.Host)
		}
	case "webhook":
		known = spec.Names(v.Webhooks())
	case "operator":
		known = spec.Names(v.Operators())
	}
	return spelling.Nearest(name, known)
}

// nearestService matches stack and service separately, as a similarity of one says nothing about
// the other.
func nearestService(v state.View, id string) string {
	stack, name, _ := strings.Cut(id, "/")
	if v.Stack(stack) == nil {
		stack = spelling.Nearest(stack, spec.Names(v.Stacks()))
		if stack == "" {
			return ""
		}
	}
	var known []string
	for _, s := range v.ServicesOf(stack) {
		if s.Name == name {
			return s.Id // only the stack was misspelled
		}
		known = append(known, s.Name)
	}
	if near := spelling.Nearest(name, known); near != "" {
		return stack + "/" + near
	}
	return ""
}

// nearestTask returns the id of the task with the highest attempt in the same slot, or else in the service, or "".
func nearestTask(v state.View, id string) string {
	slot, _, _ := strings.Cut(id, "#")
	service, _, _ := strings.Cut(slot, ".") // a node's name may have further dots
	if v.Service(service) == nil {
		service = nearestService(v, service)
	}
	var newest *api.Task
	rank := func(t *api.Task) uint64 {
		if t.SlotId == slot {
			return t.Attempt << 32 // above any attempt of another slot
		}
		return t.Attempt
	}
	for _, t := range v.TasksOf(service) {
		if newest == nil || rank(t) > rank(newest) {
			newest = t
		}
	}
	return newest.GetId()
}
