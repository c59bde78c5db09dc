package redact

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/conceal"
)

const (
	// minValue is the length of the shortest value, and of the shortest ordinary word in one, that is removed from
	// prose. Shorter ones are mostly switches, ports and words that messages use for other things.
	minValue = 8
	// maxValue is the length of the longest value that is looked for as a whole, rather than only by its parts.
	maxValue = 1024
)

// concealerOf returns what removes the values of a stack from prose.
func (r *Redactor) concealerOf(stack string) *conceal.Concealer {
	if c := r.concealers[stack]; c != nil {
		return c
	}
	found := texts{values: map[string]bool{}, names: map[string]bool{}, scripts: map[string]bool{}}
	for _, release := range r.View.Releases(stack) {
		found.add(release.ProtoReflect())
	}
	for _, svc := range r.View.ServicesOf(stack) {
		found.add(svc.ProtoReflect()) // with the commands of its runs
		for _, rollout := range r.View.RolloutsOf(svc.Id) {
			found.add(rollout.ProtoReflect()) // with its probes
		}
	}
	found.add(r.planned.ProtoReflect())

	c := &conceal.Concealer{MinWord: minValue, Public: strings.Join(slices.Collect(maps.Keys(found.names)), "\n")}
	values := slices.Sorted(maps.Keys(found.values))
	for _, text := range values {
		isOneLine := !strings.Contains(text, "\n")
		if isOneLine && len(text) >= minValue && len(text) <= maxValue && !strings.Contains(c.Public, text) {
			c.AddValue(text, spec.Withheld)
		}
	}
	c.AddSource(strings.Join(values, "\n"), spec.Withheld)
	if r.concealers == nil {
		r.concealers = map[string]*conceal.Concealer{}
	}
	r.concealers[stack] = c
	return c
}

// texts are the strings of a stack.
type texts struct {
	values  map[string]bool
	names   map[string]bool // of class shape
	scripts map[string]bool // the digests of the library's files, whose text is public
}

func (t texts) add(m protoreflect.Message) {
	switch m := m.Interface().(type) {
	case *api.StackSpec:
		t.addScripts(m)
	case *api.ConfigSpec:
		if t.scripts[m.GetDigest()] || spec.IsDeclaredPublic(m) {
			return
		}
	case *api.Change:
		return // its values are those of the specs
	}
	for f := range m.Range {
		switch {
		case !isText(f):
			eachChild(m, f, t.add)
		case classOf(f) == value:
			eachText(m, f, t.addValue)
		case classOf(f) == shape:
			eachText(m, f, func(name string) { t.names[name] = true })
		}
		if f.IsMap() {
			for key := range m.Get(f).Map().Range {
				t.names[key.String()] = true
			}
		}
	}
}

func (t texts) addScripts(stack *api.StackSpec) {
	for _, svc := range stack.GetServices() {
		for _, f := range svc.Task.GetConfigs() {
			if strings.HasPrefix(f.Path, "/opt/orch/") {
				t.scripts[f.Digest] = true
			}
		}
	}
}

// addValue leaves out the placeholders of secrets. A message has the same ones, which say what was concealed.
func (t texts) addValue(text string) {
	separators := map[string]string{}
	for _, name := range api.SecretsIn(text) {
		separators[name] = "\n "
	}
	t.values[api.FillSecrets(text, separators)] = true
}
