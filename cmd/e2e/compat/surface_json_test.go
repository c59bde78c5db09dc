package compat

import (
	"cmp"
	"go/ast"
	"go/types"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// outputs are the JSON outputs that aren't messages of engine/api, each with the types that are encoded, or with the
// functions that encode unnamed structs and maps. If one is moved or renamed, change its row.
var outputs = []struct{ output, dir, names string }{
	{"access log", "agent/dataplane/accesslog", "Entry"},
	{"orch bootstrap", "cmd/internal/bootstrap", "Event HostPlan"},
	{"orch bootstrap", "cmd/orch/cluster", "findings summary"},
	{"orch build", "cmd/orch/deploy", "builtImage"},
	{"orch config inspect", "cmd/orch/manage", "inspectedConfig"},
	{"orch doctor", "cmd/orch/cluster", "reportJSON"},
	{"orch eval --explain", "playbooks/eval", "Explanation"},
	{"orch host prepare", "cmd/orch/cluster", "prepared"},
	{"orch lint", "playbooks/eval", "Diagnostic"},
	{"orch logs", "cmd/internal/render", "jsonLine"},
	{"orch mod ls", "playbooks/packages/project", "Listed"},
	{"orch params", "playbooks/eval", "Param"},
	{"orch route check", "cmd/orch/manage", "routeFinding"},
	{"orch run", "cmd/internal/render", "PrintEvent"},
	{"orch service scaling --try", "cmd/orch/manage", "trialJSON"},
	{"orch test", "cmd/orch/language", "testEvent"},
	{"orch test --cover", "cmd/orch/language", "printCoverage"},
	{"orch top", "cmd/internal/load", "Load"},
	{"orch version", "cmd/orch", "versionInfo"},
	{"playbook error", "playbooks/eval", "MarshalJSON"},
	{"webhook", "engine/monitor/webhook", "body"},
}

// listJSON lists the fields of the outputs, by their paths.
func listJSON(t *testing.T, s subject, out surface) {
	for _, o := range outputs {
		p := s.parse(t, o.dir)
		for name := range strings.FieldsSeq(o.names) {
			j := jsonLister{t, s, out}
			if named := p.find(name); named != nil {
				j.listType(p, named, o.output+": ", []string{name})
				continue
			}
			for _, body := range p.bodies(name) {
				j.listFunction(p, body, o.output+": ")
			}
		}
	}
}

type jsonLister struct {
	t   *testing.T
	s   subject
	out surface
}

// listFunction lists the fields of the structs that a function declares, and the keys that it puts into maps.
func (j jsonLister) listFunction(p goPackage, body *ast.BlockStmt, prefix string) {
	each(body, func(s *ast.StructType) { j.listType(p, s, prefix, nil) })
	key := func(k ast.Expr) {
		if name := unquote(k); name != "" {
			j.out.add("%s%s", prefix, name)
		}
	}
	each(body, func(e *ast.KeyValueExpr) { key(e.Key) })
	each(body, func(e *ast.IndexExpr) { key(e.Index) })
}

// listType lists the fields of a type. outer has the named types that contain it, as it may contain itself.
func (j jsonLister) listType(p goPackage, t ast.Node, prefix string, outer []string) {
	switch t := t.(type) {
	case *ast.StarExpr:
		j.listType(p, t.X, prefix, outer)
	case *ast.ArrayType:
		j.listType(p, t.Elt, prefix, outer)
	case *ast.MapType:
		j.listType(p, t.Value, prefix+"*.", outer)
	case *ast.Ident, *ast.SelectorExpr:
		if name := types.ExprString(t.(ast.Expr)); !slices.Contains(outer, name) {
			named, in := j.s.resolve(j.t, p, t.(ast.Expr))
			j.listType(in, named, prefix, append(slices.Clone(outer), name))
		}
	case *ast.StructType:
		for _, field := range t.Fields.List {
			tag, _, _ := strings.Cut(reflect.StructTag(unquote(field.Tag)).Get("json"), ",")
			if len(field.Names) == 0 && tag != "-" {
				j.listType(p, field.Type, prefix, outer)
			}
			for _, name := range field.Names {
				if path := prefix + cmp.Or(tag, name.Name); name.IsExported() && tag != "-" {
					j.out.add("%s", path)
					j.listType(p, field.Type, path+".", outer)
				}
			}
		}
	}
}
