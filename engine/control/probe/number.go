package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"orch/engine/api"
)

// series is the value of one series in a query's result.
type series struct {
	name    string // such as `up{job="web"}`; may be empty
	value   float64
	problem string // why there is no number, or ""
}

// errNoBounds is the error for a probe that any number would pass.
var errNoBounds = errors.New("it sets neither below nor above")

func bounded(p *api.Probe) bool { return p.Below != nil || p.Above != nil }

// bounds returns the probe's bounds as text, such as "above 1 and below 2".
func bounds(p *api.Probe) string {
	var all []string
	if p.Above != nil {
		all = append(all, fmt.Sprintf("above %v", *p.Above))
	}
	if p.Below != nil {
		all = append(all, fmt.Sprintf("below %v", *p.Below))
	}
	return strings.Join(all, " and ")
}

// good reports whether v is strictly within the bounds. NaN never is.
func good(p *api.Probe, v float64) bool {
	return !math.IsNaN(v) && (p.Below == nil || v < *p.Below) && (p.Above == nil || v > *p.Above)
}

// judgeQuery runs the query of a probe that has bounds, and judges its result.
func judgeQuery(
	ctx context.Context, p *api.Probe, query func(context.Context, *api.Probe) ([]series, error),
) (string, error) {
	if !bounded(p) {
		return "", errNoBounds
	}
	all, err := query(ctx, p)
	if err != nil {
		return "", err
	}
	return judge(p, all)
}

// judge returns an error unless there are numbers and all of them are within the bounds.
func judge(p *api.Probe, all []series) (string, error) {
	query := oneLine(p.Query, maxQuote)
	if len(all) == 0 {
		return "", fmt.Errorf("%s: the answer is empty", query)
	}
	var first *series // that is bad
	bad := 0
	for i, s := range all {
		if s.problem == "" && good(p, s.value) {
			continue
		}
		if bad++; first == nil {
			first = &all[i]
		}
	}
	switch {
	case first == nil && len(all) == 1:
		return fmt.Sprintf("%s = %v, %s", query, all[0].value, bounds(p)), nil
	case first == nil:
		return fmt.Sprintf("%s: all %d series are %s", query, len(all), bounds(p)), nil
	}
	is := cmp.Or(first.problem, fmt.Sprintf("= %v", first.value))
	text := fmt.Sprintf("%s %s, want it %s", query, is, bounds(p))
	if len(all) > 1 {
		text = fmt.Sprintf("%s: %d of %d series are not %s: %s %s", query, bad, len(all), bounds(p),
			oneLine(first.name, maxQuote), is)
	}
	return "", errors.New(text)
}

// labelled returns a series' name with its labels, as its database writes it.
func labelled(name string, labels map[string]string) string {
	var all []string
	for _, k := range slices.Sorted(maps.Keys(labels)) {
		all = append(all, fmt.Sprintf("%s=%q", k, labels[k]))
	}
	return name + "{" + strings.Join(all, ",") + "}"
}
