package web

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// Sizes of a graph in its own units, which are pixels if it isn't scaled.
const (
	boxWidth, boxHeight = 132, 48
	gapX, gapY          = 36, 12
)

// graph is the services of a stack that have or are dependencies, each to the right of what it depends on.
type graph struct {
	Width, Height int
	Boxes         []box
	Lines         []string // paths of SVG
	Text          string   // the same for those who don't see it
}

type box struct {
	X, Y          int
	Name, Address string
	State         badge
}

// Label returns as much of the name as fits into the box.
func (b box) Label() string {
	const room = 15
	if name := []rune(b.Name); len(name) > room {
		return string(name[:room-1]) + "…"
	}
	return b.Name
}

// IsWide reports whether the graph would be illegible if it were scaled to the width of a phone.
func (g graph) IsWide() bool { return g.Width > 3*(boxWidth+gapX) }

// graphOf returns the graph of a stack's dependencies, or one without boxes if there are none.
func graphOf(cs *clusterState, st *api.StackStatus, s *api.StackSpec) graph {
	needs := map[string][]string{}
	isLinked := map[string]bool{}
	for _, svc := range s.GetServices() {
		for _, d := range svc.DependsOn {
			if !spec.IsInOtherStack(d.Service) {
				needs[svc.Name] = append(needs[svc.Name], d.Service)
				isLinked[svc.Name], isLinked[d.Service] = true, true
			}
		}
	}
	layer := map[string]int{}
	var depth func(name string, above int) int
	depth = func(name string, above int) int {
		if n, known := layer[name]; known || above > len(needs) { // services may depend on each other
			return n
		}
		n := 0
		for _, other := range needs[name] {
			n = max(n, depth(other, above+1)+1)
		}
		layer[name] = n
		return n
	}
	g, at, rows := graph{}, map[string]box{}, map[int]int{}
	isAlone := func(svc *api.ServiceStatus) bool { return !isLinked[svc.Name] }
	services := slices.DeleteFunc(slices.Clone(st.Services), isAlone)
	slices.SortStableFunc(services, func(a, b *api.ServiceStatus) int { return depth(a.Name, 0) - depth(b.Name, 0) })
	for _, svc := range services {
		x, address := depth(svc.Name, 0), serviceAddress(st, svc)
		state := cs.serviceBadge(st.Stack, svc)
		b := box{x * (boxWidth + gapX), rows[x] * (boxHeight + gapY), svc.Name, address, state}
		rows[x]++
		at[svc.Name] = b
		g.Boxes = append(g.Boxes, b)
		g.Width, g.Height = max(g.Width, b.X+boxWidth), max(g.Height, b.Y+boxHeight)
	}
	for _, b := range g.Boxes {
		for _, other := range needs[b.Name] {
			from, known := at[other]
			if !known {
				continue
			}
			x1, y1, x2, y2 := from.X+boxWidth, from.Y+boxHeight/2, b.X, b.Y+boxHeight/2
			curve := fmt.Sprintf("M%d %dC%d %d %d %d %d %d", x1, y1, x1+gapX/2, y1, x2-gapX/2, y2, x2, y2)
			g.Lines = append(g.Lines, curve)
			g.Text += fmt.Sprintf("%s needs %s. ", b.Name, other)
		}
	}
	return g
}
