package eval

import (
	"cmp"
	"slices"

	"go.starlark.net/syntax"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/sizelimit"
)

// sketchReplicas is the highest count that a sketch understands, as nothing has validated it.
const sketchReplicas = 10_000

// Sketch returns the services of a playbook with their counts, constraints and mounts, without evaluating it. It
// follows global variables and the defaults of parameters, and leaves out data whose use it doesn't understand.
func Sketch(path string) *api.StackSpec {
	text, err := sizelimit.Text.ReadFile(path)
	if err != nil {
		return nil // Lint reports it
	}
	f, err := Tree(path, text)
	if err != nil {
		return nil
	}
	s := &sketch{stack: &api.StackSpec{}, globals: map[string]syntax.Expr{}}
	for _, stmt := range f.Stmts {
		if a, ok := stmt.(*syntax.AssignStmt); ok {
			if id, ok := a.LHS.(*syntax.Ident); ok {
				s.globals[id.Name] = a.RHS
			}
		}
	}
	syntax.Walk(f, func(n syntax.Node) bool {
		if call := callOf(n, "service", "job"); call != nil {
			s.service(call)
		}
		if dot, ok := n.(*syntax.DotExpr); ok && dot.Name.Name == "with_" {
			s.isUnclear = true
		}
		return true
	})
	if s.isUnclear {
		return nil
	}
	return s.stack
}

type sketch struct {
	stack     *api.StackSpec
	globals   map[string]syntax.Expr
	isUnclear bool // a service may have further mounts
}

// callOf returns n if it is a call of one of the builtins, or nil.
func callOf(n syntax.Node, names ...string) *syntax.CallExpr {
	if call, ok := n.(*syntax.CallExpr); ok {
		if fn, ok := call.Fn.(*syntax.Ident); ok && slices.Contains(names, fn.Name) {
			return call
		}
	}
	return nil
}

// resolve returns the expression that a global variable or a parameter stands for.
func (s *sketch) resolve(e syntax.Expr) syntax.Expr {
	for range len(s.globals) + 1 { // the limit ends a cycle of variables
		if id, ok := e.(*syntax.Ident); ok && s.globals[id.Name] != nil {
			e = s.globals[id.Name]
		} else if call := callOf(e, "param"); call != nil {
			e = cmp.Or(argument(call, "default", keywordOnly), e)
		}
	}
	return e
}

func hasArgument(call *syntax.CallExpr, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return argument(call, name, keywordOnly) != nil })
}

// list returns the elements of an argument, and whether they are known.
func (s *sketch) list(call *syntax.CallExpr, name string) ([]syntax.Expr, bool) {
	if l, ok := s.resolve(argument(call, name, keywordOnly)).(*syntax.ListExpr); ok {
		return l.List, true
	}
	return nil, !hasArgument(call, name)
}

func (s *sketch) service(call *syntax.CallExpr) {
	at := syntax.Start(call).String()
	name, isNamed := literalText(s.resolve(argument(call, "name", 0)))
	svc := &api.ServiceSpec{
		Name: cmp.Or(name, at), Origin: at, Replicas: 1, Task: &api.TaskSpec{}, Placement: &api.Placement{},
	}
	constraints, isClear := s.list(call, "constraints")
	for _, e := range constraints {
		text, ok := literalText(s.resolve(e))
		svc.Placement.Constraints = append(svc.Placement.Constraints, text)
		isClear = isClear && ok
	}
	// If the placement is unknown, all tasks may be on one node. The count then stays 1, to avoid false warnings.
	if isNamed && isClear && !hasArgument(call, "near") {
		s.count(svc, s.resolve(argument(call, "replicas", keywordOnly)))
	}
	mounts, isClear := s.list(call, "mounts")
	for _, e := range mounts {
		if mount := callOf(s.resolve(e), "mount", "bind", "tmpfs"); mount == nil {
			isClear = false
		} else if callOf(mount, "tmpfs") == nil {
			s.mount(svc, mount)
		}
	}
	s.stack.Services = append(s.stack.Services, svc)
	s.isUnclear = s.isUnclear || !isClear
}

func (s *sketch) count(svc *api.ServiceSpec, e syntax.Expr) {
	auto := callOf(e, "autoscale")
	if auto != nil {
		e = s.resolve(argument(auto, "max", keywordOnly))
	}
	if l, ok := e.(*syntax.Literal); ok {
		if n, ok := l.Value.(int64); ok && n <= sketchReplicas {
			svc.Replicas = int32(n)
		}
	}
	if auto != nil {
		svc.Autoscale = &api.AutoscaleSpec{Max: svc.Replicas}
	}
}

func (s *sketch) mount(svc *api.ServiceSpec, call *syntax.CallExpr) {
	m := &api.Mount{Type: api.MountVolume, ReadOnly: hasArgument(call, "read_only")}
	declaration, source := call, s.resolve(argument(call, "volume", 0))
	if callOf(call, "bind") != nil {
		m.Type, source = api.MountBind, s.resolve(argument(call, "host_path", 0))
	} else if volume := callOf(source, "volume"); volume != nil {
		declaration, source = volume, s.resolve(argument(volume, "name", 0))
	}
	m.Source, _ = literalText(source)
	if m.Source == "" {
		return // the name is computed
	}
	if hasArgument(declaration, "pin", "driver", "options") {
		return // the data may be on network storage, which every node reaches
	}
	shared, _ := s.resolve(argument(declaration, "shared", keywordOnly)).(*syntax.Ident)
	m.Target, m.Shared = m.Source, shared != nil && shared.Name == "True"
	svc.Task.Mounts = append(svc.Task.Mounts, m)
	if !hasArgument(declaration, "copies") {
		return
	}
	copies, _ := literalText(s.resolve(argument(declaration, "copies", keywordOnly)))
	copies = cmp.Or(copies, api.CopiesOne)
	if m.Type == api.MountBind {
		spec.SetFolderCopies(svc, m, copies)
	} else {
		s.stack.Volumes = append(s.stack.Volumes, &api.VolumeSpec{Name: m.Source, Copies: copies})
	}
}
