package redact

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/conceal"
)

const (
	// minValue is the length of the shortest value, and of the shortest ordinary word in one, that is removed from
	// prose. Shorter ones are mostly switches, ports and words that messages use for other things.
	minValue = 8
	// maxValue is the length of the longest value that is looked for as a whole, rather than only by its parts.
	maxValue = 1024
)

// concealer removes the values of one stack from prose. A stream keeps it for as long as those stay the same, because
// reading all releases of a large stack for each message would hold a deployment up.
type concealer struct {
	*conceal.Concealer
	checkedAt uint64 // the index of the latest state that it is known to fit
	release   uint64
	extra     map[string]bool // see extraValues
}

func (r *Redactor) concealerOf(stack string) *concealer {
	c := r.concealers[stack]
	if c != nil && c.checkedAt == r.View.Index() {
		return c
	}
	release, extra := r.View.Stack(stack).GetRelease(), extraValues(r.View, stack)
	if c == nil || c.release != release || !maps.Equal(c.extra, extra) {
		c = &concealer{Concealer: r.newConcealer(stack, extra), release: release, extra: extra}
	}
	c.checkedAt = r.View.Index()
	if r.concealers == nil {
		r.concealers = map[string]*concealer{}
	}
	r.concealers[stack] = c
	return c
}

// extraValues returns the values that no release has: the commands of single runs, and the probes of strategies.
func extraValues(v state.View, stack string) map[string]bool {
	found := newTexts()
	for _, svc := range v.ServicesOf(stack) {
		for _, run := range append([]*api.JobRun{svc.Run}, svc.EndedRuns...) {
			found.add(run.ProtoReflect())
		}
		for _, rollout := range v.RolloutsOf(svc.Id) {
			for _, op := range rollout.Journal {
				if op.Probe != nil && op.Probe.Type != api.ProbeTraffic {
					found.add(op.Probe.ProtoReflect())
				}
			}
		}
	}
	return found.values
}

func (r *Redactor) newConcealer(stack string, extra map[string]bool) *conceal.Concealer {
	found := newTexts()
	maps.Copy(found.values, extra)
	for _, release := range r.View.Releases(stack) {
		found.add(release.ProtoReflect())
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
	return c
}

// texts are the strings of a stack.
type texts struct {
	values  map[string]bool
	names   map[string]bool // of class shape
	scripts map[string]bool // the digests of the library's files, whose text is public
}

func newTexts() texts {
	return texts{values: map[string]bool{}, names: map[string]bool{}, scripts: map[string]bool{}}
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
		return // the specs have the same values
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
