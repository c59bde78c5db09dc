package eval

import (
	"encoding/json"
	"slices"

	"orch/engine/api"
)

// resultTrailer has the parts of a Result that are no messages.
type resultTrailer struct {
	Params   string
	Warnings []Diagnostic
}

// MarshalBinary returns the spec, the bundle, the params that were set and the warnings,
// for UnmarshalBinary in the process that asked for them.
func (r *Result) MarshalBinary() ([]byte, error) {
	rest, err := json.Marshal(resultTrailer{r.ParamsJSON, r.Warnings})
	if err != nil {
		return nil, err
	}
	if rest, err = frame(r.Bundle, rest); err != nil {
		return nil, err
	}
	return frame(r.Spec, rest)
}

// UnmarshalBinary is the inverse of MarshalBinary.
func (r *Result) UnmarshalBinary(b []byte) error {
	*r = Result{Spec: &api.StackSpec{}, Bundle: &api.Bundle{}}
	rest, err := unframe(b, r.Spec)
	if err == nil {
		rest, err = unframe(rest, r.Bundle)
	}
	var a resultTrailer
	if err == nil {
		err = json.Unmarshal(rest, &a)
	}
	r.ParamsJSON, r.Warnings = a.Params, a.Warnings
	return err
}

// Further returns the warnings of a cluster about the same playbook without those that r
// has.
func (r *Result) Further(warnings []string) []string {
	return slices.DeleteFunc(slices.Clone(warnings), func(text string) bool {
		return slices.ContainsFunc(r.Warnings, func(d Diagnostic) bool { return d.String() == text })
	})
}
