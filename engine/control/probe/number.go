package probe

import (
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

func hasBounds(p *api.Probe) bool { return p.Below != nil || p.Above != nil }

// boundsText returns the probe's bounds as text, such as "above 1 and below 2".
func boundsText(p *api.Probe) string {
	var all []string
	if p.Above != nil {
		all = append(all, fmt.Sprintf("above %v", *p.Above))
	}
	if p.Below != nil {
		all = append(all, fmt.Sprintf("below %v", *p.Below))
	}
	return strings.Join(all, " and ")
}

// isWithinBounds reports whether v is strictly within the bounds. NaN never is.
func isWithinBounds(p *api.Probe, v float64) bool {
	isLowEnough := p.Below == nil || v < *p.Below
	isHighEnough := p.Above == nil || v > *p.Above
	return !math.IsNaN(v) && isLowEnough && isHighEnough
}

// judgeQuery runs the query of a probe that has bounds, and judges its result.
func judgeQuery(
	ctx context.Context, p *api.Probe, query func(context.Context, *api.Probe) ([]series, error),
) (string, error) {
	if !hasBounds(p) {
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
	var bad []series
	for _, s := range all {
		if s.problem != "" || !isWithinBounds(p, s.value) {
			bad = append(bad, s)
		}
	}
	bounds := boundsText(p)
	switch {
	case len(bad) == 0 && len(all) == 1:
		return fmt.Sprintf("%s = %v, %s", query, all[0].value, bounds), nil
	case len(bad) == 0:
		return fmt.Sprintf("%s: all %d series are %s", query, len(all), bounds), nil
	case len(all) == 1:
		return "", fmt.Errorf("%s %s, want it %s", query, bad[0].valueText(), bounds)
	}
	return "", fmt.Errorf("%s: %d of %d series are not %s: %s %s", query, len(bad), len(all), bounds,
		oneLine(bad[0].name, maxQuote), bad[0].valueText())
}

// valueText returns what follows the name of a series in a reason: "= 3", or its problem.
func (s series) valueText() string {
	if s.problem != "" {
		return s.problem
	}
	return fmt.Sprintf("= %v", s.value)
}

// labelled returns a series' name with its labels, as its database writes it.
func labelled(name string, labels map[string]string) string {
	var all []string
	for _, k := range slices.Sorted(maps.Keys(labels)) {
		all = append(all, fmt.Sprintf("%s=%q", k, labels[k]))
	}
	return name + "{" + strings.Join(all, ",") + "}"
}
