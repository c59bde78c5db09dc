package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

// Value runs request.Probe once, within its timeout, for a policy of autoscale. The sample is never nil. It has the
// finite number that the probe measured, whatever its bounds, or else the reason why that is missing.
func (a *Asker) Value(ctx context.Context, request rollout.ProbeOf) *api.Sample {
	ctx, cancel := withTimeout(ctx, request.Probe)
	defer cancel()
	v, err := a.value(ctx, request)
	if err == nil && (math.IsNaN(v) || math.IsInf(v, 0)) {
		err = fmt.Errorf("the result is %v, not a finite number", v)
	}
	if err != nil {
		return &api.Sample{At: timestamppb.Now(), Reason: oneLine(err.Error(), maxReason)}
	}
	return &api.Sample{At: timestamppb.Now(), Ok: true, Value: &v}
}

func (a *Asker) value(ctx context.Context, request rollout.ProbeOf) (float64, error) {
	p, err := a.checkAndResolve(ctx, request)
	if err != nil {
		return 0, err
	}
	switch p.GetType() {
	case api.ProbeHTTP:
		return a.numberInBody(ctx, p)
	case api.ProbeMetric:
		return single(a.queryPrometheus(ctx, p))
	case api.ProbeInflux:
		return single(a.queryInflux(ctx, p))
	case api.ProbeExec:
		if len(request.Tasks) == 0 {
			return 0, errors.New("the service has no ready task to run the command in; if that lasts, set min = 1")
		}
		summary, line, err := a.exec(ctx, p, request.Tasks)
		if err != nil {
			return 0, err
		}
		return parseNumber(line, summary+", but its last line")
	case api.ProbeTraffic:
		count, _, err := a.trafficOf(ctx, request)
		if err != nil {
			return 0, err
		}
		if isTooFew(p, count) {
			return 0, nil // an idle service has neither errors nor latency, and may scale down
		}
		return measure(p, count)
	default:
		return 0, fmt.Errorf("a probe of type %q measures no number", p.GetType())
	}
}

// numberInBody returns the number that is the body of a response.
func (a *Asker) numberInBody(ctx context.Context, p *api.Probe) (float64, error) {
	response, err := a.getWithStatus(ctx, p)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxQuote+1))
	switch {
	case err != nil:
		return 0, fmt.Errorf("%s: %w", response.summary, rootCause(ctx, err))
	case len(body) > maxQuote:
		return 0, fmt.Errorf("%s, but its body is too long for a number: %s", response.summary, firstLine(string(body)))
	}
	return parseNumber(string(body), response.summary+", but its body")
}

func parseNumber(text, what string) (float64, error) {
	v, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil {
		return 0, fmt.Errorf("%s is not a number: %q", what, oneLine(text, maxQuote))
	}
	return v, nil
}

// single returns the value of a query's only series.
func single(all []series, err error) (float64, error) {
	switch {
	case err != nil:
		return 0, err
	case len(all) == 0:
		return 0, errors.New("the result is empty: make the query return 0 when there is no data")
	case len(all) > 1:
		return 0, fmt.Errorf("the result has %d series: combine them into one, such as with sum()", len(all))
	case all[0].problem != "":
		return 0, errors.New("the result " + all[0].problem)
	}
	return all[0].value, nil
}
