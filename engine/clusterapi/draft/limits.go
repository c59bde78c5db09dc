package draft

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/bytesize"
	"orch/internal/sizelimit"
)

// Limits on a release, in bytes. It is one entry of the log, which every engine holds in memory and writes to its disk
// before any later change commits.
const (
	maxSpec    = 16 << 20 // without the contents of configs
	maxParams  = 16 << 20 // as JSON
	maxConfigs = 64 << 20 // with their placeholders filled in; as much as a bundle can hold
)

// excess is a part of a release that is beyond a limit.
type excess struct {
	subject string // names the part, and so identifies it from one release to the next
	by      int64  // how far beyond the limit
	slack   int64  // by how much it may grow if the stack has it already
	problem spec.Problem
}

// checkLimits returns an error if a draft is too large for the cluster, or has tasks that Linux or Docker would refuse.
// What the stack has already is accepted as long as it gets no worse: an earlier version of orch may have stored it,
// and a host with other limits may run it.
func (b *Builder) checkLimits(v state.View, old *api.StackSpec, d *Draft) error {
	found, err := b.excesses(v, d.Release.Spec, d.Release.ParamsJson, d)
	if err != nil || len(found) == 0 {
		return err
	}
	oldExcess := map[string]int64{}
	if old != nil { // the stack exists, and old is what it runs
		before, err := b.excesses(v, old, currentRelease(v, v.Stack(old.Name)).GetParamsJson(), d)
		if err != nil {
			return err
		}
		for _, e := range before {
			oldExcess[e.subject] = e.by
		}
	}
	found = slices.DeleteFunc(found, func(e excess) bool {
		before, hadIt := oldExcess[e.subject]
		return hadIt && e.by <= before+e.slack
	})
	if len(found) == 0 {
		return nil
	}
	const maxListed = 10
	var problems []error
	for _, e := range found[:min(len(found), maxListed)] {
		problems = append(problems, e.problem)
	}
	if more := len(found) - maxListed; more > 0 {
		problems = append(problems, fmt.Errorf("and %d more", more))
	}
	return refusal(Invalid, errors.Join(problems...))
}

// excesses returns all parts of the draft's spec, or of the running one, that are beyond a limit. Both are measured
// with the draft's view of secrets, so that their sizes are comparable.
func (b *Builder) excesses(v state.View, stack *api.StackSpec, params string, d *Draft) ([]excess, error) {
	m := newMeter(v, stack)
	if !d.isBlind { // a refusal would reveal the length of a value
		if err := m.measureSecrets(v, b.Key, d.newSecrets...); err != nil {
			return nil, err
		}
	}
	m.checkRelease(params)
	for _, svc := range stack.Services {
		m.checkService(svc)
	}
	return m.excesses, nil
}

// atMost records an excess if size is larger than limit. subject starts a sentence, and hint is the way out.
func (m *meter) atMost(origin, subject string, size, limit int64, hint string) {
	if size > limit {
		m.add(origin, subject, size-limit, "has %s: %s", sizelimit.Excess(size, limit), hint)
	}
}

func (m *meter) add(origin, subject string, by int64, format string, args ...any) {
	m.excesses = append(m.excesses, newExcess(origin, subject, by, format, args...))
}

func newExcess(origin, subject string, by int64, format string, args ...any) excess {
	problem := spec.Problem{Origin: origin, Text: subject + " " + fmt.Sprintf(format, args...)}
	return excess{subject: subject, by: by, problem: problem}
}

// checkRelease checks the size of the release as a whole.
func (m *meter) checkRelease(params string) {
	s := m.stack
	prefix := fmt.Sprintf("stack %q: ", m.stack.Name)
	size, configs := int64(proto.Size(s)), int64(0)
	for _, c := range s.Configs {
		size -= int64(len(c.Content))
		configs += m.filledSize(nil, string(c.Content))
	}
	if size > maxSpec {
		origin, path, part := largestPart(s)
		tooLarge := newExcess(origin, prefix+"its specification", size-maxSpec,
			"has %s: its largest part is %s, with %s; move data into configs, volumes or images, or split the stack",
			sizelimit.Excess(size, maxSpec), path, bytesize.Format(part))
		// Origins and tags differ from release to release, so a stack that is too large already may grow by 1% in each.
		tooLarge.slack = size / 100
		m.excesses = append(m.excesses, tooLarge)
	}
	m.atMost(s.Origin, prefix+"the content of its configs", configs, maxConfigs,
		"move large files into volumes or images, or split the stack")
	m.atMost(s.Origin, prefix+"the JSON of its params", int64(len(params)), maxParams,
		"read large data with file() instead")
}
