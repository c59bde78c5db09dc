package risk

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/operation"
	"orch/internal/prose"
	"orch/internal/shellwords"
)

// Advice returns sentences on the site of a stack that needs the most nodes, or nil if none needs more than one. They
// only say how to join its data if that can be done: constraints may keep it apart on purpose.
func Advice(v state.View, stack string) []string {
	var worst site
	for _, s := range sitesOf(v, stack) {
		if len(s.nodes()) > len(worst.nodes()) {
			worst = s
		}
	}
	nodes := worst.nodes()
	if len(nodes) < 2 {
		return nil
	}
	advice := []string{fmt.Sprintf("%s needs %s: it is down if any one of them is.", worst.name, prose.List(nodes))}
	anchor := worst.anchor()
	moves := worst.movesTo(v, stack, anchor.node)
	if moves == nil {
		return advice
	}
	// The moves come first, because a release whose `near` would separate a task from its data is refused.
	advice = append(advice, fmt.Sprintf("To depend on %s alone, run %s.", anchor.node.Name, prose.List(moves)))
	var followers []string
	for _, p := range worst.pins {
		if canRunNear(v, p, anchor) {
			followers = append(followers, p.svc.Name)
		}
	}
	if len(followers) > 0 {
		advice = append(advice, fmt.Sprintf(
			"Then add `near = %s` to %s in the playbook, so that the data stays together.",
			valueOf(anchor.svc), prose.List(followers)))
	}
	return advice
}

// anchor returns the pin that the others should join. That is a database from the library, which has no argument
// `near`, or else the last service that the site needs.
func (s site) anchor() *pin {
	for _, p := range s.pins {
		if isFromLibrary(p.svc) {
			return p
		}
	}
	return s.pins[len(s.pins)-1]
}

// movesTo returns the commands that bring all data of a site to a node, or nil if its stack alone can't do that.
func (s site) movesTo(v state.View, stack string, node *api.Node) (commands []string) {
	var moved []*api.Volume
	for _, p := range s.pins {
		if p.node.Id == node.Id {
			continue
		}
		if len(p.rows) == 0 || p.svc.Stack != stack {
			return nil
		}
		for _, row := range p.rows {
			if slices.Contains(moved, row) {
				continue
			}
			target, rows := operation.SuggestMove(v, row, node.Id)
			if target == nil {
				return nil
			}
			moved = append(moved, rows...)
			commands = append(commands, "`"+moveCommand(v, row, node)+"`")
		}
	}
	return commands
}

func moveCommand(v state.View, row *api.Volume, to *api.Node) string {
	command := "orch volume move " + shellwords.Quote(row.Id) + " " + to.Name
	if copies := slices.DeleteFunc(v.Copies(row.Id), (*api.Volume).InTrash); len(copies) > 1 {
		command += " --node " + row.NodeName
	}
	return command
}

// canRunNear reports whether a playbook can give a service the argument `near`, without any other change.
func canRunNear(v state.View, p, anchor *pin) bool {
	own, other := p.svc.Spec, anchor.svc.Spec
	if p == anchor || p.svc.Stack != anchor.svc.Stack {
		return false
	}
	hasArgument := !isFromLibrary(p.svc) && !spec.HasComposeSemantics(own)
	isFree := own.Mode == api.ModeReplicated && own.Placement.GetNear() == "" && len(own.Placement.GetSpread()) == 0
	// Unless it sets `replicas`, the service would take over the anchor's count.
	isSingleAnchor := other.Mode == api.ModeReplicated && other.Replicas == 1 && other.Autoscale == nil
	makesCycle := slices.Contains(v.AllNeeds(anchor.svc), p.svc)
	return hasArgument && isFree && isSingleAnchor && len(anchor.rows) > 0 && !makesCycle
}

// valueOf returns how a playbook refers to a service, if it has named the variable after it.
func valueOf(svc *api.Service) string {
	variable := strings.ReplaceAll(svc.Name, "-", "_")
	if isFromLibrary(svc) {
		return variable + ".service"
	}
	return variable
}

// isFromLibrary reports whether a service runs the scripts of postgres() or mariadb().
func isFromLibrary(svc *api.Service) bool {
	task := svc.Spec.GetTask()
	isScript := func(word string) bool { return strings.HasPrefix(word, "/opt/orch/") }
	return slices.ContainsFunc(slices.Concat(task.GetEntrypoint(), task.GetCommand()), isScript)
}
