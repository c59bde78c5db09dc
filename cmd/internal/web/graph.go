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
func graphOf(st *api.StackStatus, s *api.StackSpec) graph {
	deps := dependenciesOf(s)
	isAlone := func(svc *api.ServiceStatus) bool { return !deps.isLinked[svc.Name] }
	services := slices.DeleteFunc(slices.Clone(st.Services), isAlone)
	slices.SortStableFunc(services, func(a, b *api.ServiceStatus) int {
		return deps.column(a.Name, 0) - deps.column(b.Name, 0)
	})

	var g graph
	boxes := map[string]box{} // by service
	usedRows := map[int]int{} // by column
	for _, svc := range services {
		column := deps.column(svc.Name, 0)
		b := box{
			X: column * (boxWidth + gapX), Y: usedRows[column] * (boxHeight + gapY),
			Name: svc.Name, Address: serviceAddress(st, svc), State: serviceBadge(st, svc),
		}
		usedRows[column]++
		boxes[svc.Name] = b
		g.Boxes = append(g.Boxes, b)
		g.Width = max(g.Width, b.X+boxWidth)
		g.Height = max(g.Height, b.Y+boxHeight)
	}
	for _, b := range g.Boxes {
		for _, other := range deps.needs[b.Name] {
			if from, ok := boxes[other]; ok {
				g.Lines = append(g.Lines, curveBetween(from, b))
				g.Text += fmt.Sprintf("%s needs %s. ", b.Name, other)
			}
		}
	}
	return g
}

// curveBetween returns the SVG path from the right edge of one box to the left edge of another.
func curveBetween(from, to box) string {
	x1, y1 := from.X+boxWidth, from.Y+boxHeight/2
	x2, y2 := to.X, to.Y+boxHeight/2
	return fmt.Sprintf("M%d %dC%d %d %d %d %d %d", x1, y1, x1+gapX/2, y1, x2-gapX/2, y2, x2, y2)
}

// stackDependencies are the dependencies within one stack. Its maps are keyed by the names of services.
type stackDependencies struct {
	needs    map[string][]string
	isLinked map[string]bool // it has a dependency, or is one
	columns  map[string]int  // caches the results of column
}

func dependenciesOf(s *api.StackSpec) stackDependencies {
	deps := stackDependencies{needs: map[string][]string{}, isLinked: map[string]bool{}, columns: map[string]int{}}
	for _, svc := range s.GetServices() {
		for _, d := range svc.DependsOn {
			if !spec.IsInOtherStack(d.Service) {
				deps.needs[svc.Name] = append(deps.needs[svc.Name], d.Service)
				deps.isLinked[svc.Name] = true
				deps.isLinked[d.Service] = true
			}
		}
	}
	return deps
}

// column returns the length of a service's longest chain of dependencies. depth is the depth of the recursion.
func (d stackDependencies) column(name string, depth int) int {
	if n, ok := d.columns[name]; ok {
		return n
	}
	if depth > len(d.needs) {
		return 0 // only services that depend on each other form so long a chain
	}
	n := 0
	for _, other := range d.needs[name] {
		n = max(n, d.column(other, depth+1)+1)
	}
	d.columns[name] = n
	return n
}
