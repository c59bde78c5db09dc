package eval

import (
	"slices"

	"go.starlark.net/syntax"

	"orch/builtins"
	"orch/engine/api"
	"orch/engine/spec"
)

// outcomes are the functions of r whose result shows whether something failed.
var outcomes = []string{"wait_healthy", "analyze", "check", "run", "watch"}

// strategyCalls checks how a strategy uses r, its first parameter. A function counts
// as a strategy if it uses r.succeed or r.fail.
func strategyCalls(def *syntax.DefStmt) []Diagnostic {
	r := strategyParam(def)
	if r == "" {
		return nil
	}
	var all []Diagnostic
	known := new(builtins.Replay).AttrNames()
	for _, s := range def.Body {
		syntax.Walk(s, func(n syntax.Node) bool {
			switch n := n.(type) {
			case *syntax.DotExpr:
				if isName(n.X, r) && !slices.Contains(known, n.Name.Name) {
					d := warning(n.Dot, "attribute", "r has no .%s", n.Name.Name)
					d.Hint = builtins.Suggest(n.Name.Name, known)
					all = append(all, d)
				}
			case *syntax.ExprStmt:
				call, _ := n.X.(*syntax.CallExpr)
				if call == nil {
					break
				}
				dot, ok := call.Fn.(*syntax.DotExpr)
				if ok && isName(dot.X, r) && slices.Contains(outcomes, dot.Name.Name) {
					all = append(all, warning(syntax.Start(call), "result",
						"the result of r.%s is ignored, so a failure counts as success: check its .ok", dot.Name.Name))
				}
			}
			return true
		})
	}
	return all
}

// strategyParam returns the name of a strategy's first parameter, or "" if def isn't
// a strategy.
func strategyParam(def *syntax.DefStmt) string {
	if len(def.Params) == 0 {
		return ""
	}
	id, ok := def.Params[0].(*syntax.Ident)
	if !ok || !(findAttribute(def, id.Name, "succeed").IsValid() || findAttribute(def, id.Name, "fail").IsValid()) {
		return ""
	}
	return id.Name
}

// findAttribute returns the position of of.attribute in def, which is invalid if def doesn't
// use it.
func findAttribute(def *syntax.DefStmt, of, attribute string) (at syntax.Position) {
	for _, dot := range nodesOf[*syntax.DotExpr](def) {
		if isName(dot.X, of) && dot.Name.Name == attribute {
			return dot.Dot
		}
	}
	return at
}

func isName(e syntax.Expr, name string) bool {
	id, ok := e.(*syntax.Ident)
	return ok && id.Name == name
}

// uselessTrafficWarnings returns warnings about strategies of the playbook that use r.traffic
// for a service that publishes no port, or mirror requests of one without HTTP.
func (e *evaluation) uselessTrafficWarnings(s *api.StackSpec) []Diagnostic {
	var all []Diagnostic
	type uses struct{ traffic, mirror syntax.Position }
	known := map[string]uses{} // by strategy
	for _, svc := range s.GetServices() {
		published := func(p *api.PortSpec) bool { return p.Publish > 0 && p.Mode != api.PortHost }
		http := func(p *api.PortSpec) bool { return published(p) && p.Protocol == api.ProtocolHTTP }
		if slices.ContainsFunc(svc.Ports, http) || slices.ContainsFunc(svc.Routes, spec.SeesRequests) {
			continue
		}
		strategy := svc.Update.GetStrategy()
		at, ok := known[strategy]
		if !ok {
			at.traffic, at.mirror = e.steersTraffic(strategy)
			known[strategy] = at
		}
		switch {
		case at.traffic.IsValid() && len(svc.Routes) == 0 && !slices.ContainsFunc(svc.Ports, published):
			all = append(all, warning(at.traffic, "",
				"r.traffic does nothing for service %q, which publishes no port", svc.Name))
		case at.traffic.IsValid() && spec.PublishesOnlyRoles(svc):
			all = append(all, warning(at.traffic, "",
				"r.traffic does nothing for service %q, which publishes only ports with a role", svc.Name))
		case at.mirror.IsValid():
			all = append(all, warning(at.mirror, "",
				`r.traffic mirrors nothing of service %q, which publishes no port of protocol "http"`, svc.Name))
		}
	}
	return all
}

// steersTraffic returns where a strategy of the playbook uses r.traffic, and its
// parameter mirror. The positions are invalid if it doesn't, or if the strategy is the
// library's.
func (e *evaluation) steersTraffic(strategy string) (at, mirror syntax.Position) {
	id, function, ok := cutStrategy(strategy)
	if pkg, _ := splitID(id); !ok || pkg == "orch" {
		return at, mirror
	}
	f, err := parse(id, e.read[id])
	if err != nil {
		return at, mirror // never happens: it was evaluated
	}
	for _, stmt := range f.Stmts {
		if def, ok := stmt.(*syntax.DefStmt); ok && def.Name.Name == function {
			r := strategyParam(def)
			at, mirror = findAttribute(def, r, "traffic"), findMirror(def, r)
		}
	}
	return at, mirror
}

// findMirror returns where a strategy calls r.traffic with mirror. The position is invalid
// if it doesn't.
func findMirror(def *syntax.DefStmt, r string) (at syntax.Position) {
	for _, call := range nodesOf[*syntax.CallExpr](def) {
		dot, ok := call.Fn.(*syntax.DotExpr)
		isTraffic := ok && isName(dot.X, r) && dot.Name.Name == "traffic"
		if mirror := argument(call, "mirror", keywordOnly); isTraffic && mirror != nil {
			return syntax.Start(mirror)
		}
	}
	return at
}
