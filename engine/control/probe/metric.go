package probe

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"orch/engine/api"
)

// prometheus is the response to an instant query, see
// https://prometheus.io/docs/prometheus/latest/querying/api/
type prometheus struct {
	Status    string `json:"status"`
	ErrorType string `json:"errorType"`
	Error     string `json:"error"`
	Data      struct {
		Type   string          `json:"resultType"`
		Result json.RawMessage `json:"result"`
	} `json:"data"`
}

// queryPrometheus runs a PromQL query for the present. It returns its scalar, or every sample of its vector.
func (a *Asker) queryPrometheus(ctx context.Context, p *api.Probe) ([]series, error) {
	var result prometheus
	response, err := a.query(ctx, p, "api/v1/query", url.Values{"query": {p.Query}}, &result)
	switch {
	case err != nil:
		return nil, err
	case result.Error != "":
		return nil, errors.New(withDetail(response.summary, result.ErrorType+": "+result.Error))
	case response.StatusCode != http.StatusOK || result.Status != "success":
		return nil, response.unexpected(", but not the answer of a Prometheus", nil)
	}
	all, err := result.samples()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", oneLine(p.Query, maxQuote), err)
	}
	return all, nil
}

func (result *prometheus) samples() ([]series, error) {
	broken := errors.New("the answer is not one of a Prometheus")
	switch result.Data.Type {
	case "scalar":
		var value []any
		if json.Unmarshal(result.Data.Result, &value) != nil {
			return nil, broken
		}
		return []series{sample("scalar", value)}, nil
	case "vector":
		var vector []struct {
			Metric map[string]string `json:"metric"`
			Value  []any             `json:"value"` // empty for a histogram
		}
		if json.Unmarshal(result.Data.Result, &vector) != nil {
			return nil, broken
		}
		var all []series
		for _, s := range vector {
			name := s.Metric["__name__"]
			delete(s.Metric, "__name__")
			all = append(all, sample(labelled(name, s.Metric), s.Value))
		}
		return all, nil
	}
	return nil, fmt.Errorf("the answer is a %s, want a scalar or an instant vector", result.Data.Type)
}

// sample decodes [unix time, "number"].
func sample(name string, value []any) series {
	if len(value) == 2 {
		if text, ok := value[1].(string); ok {
			if v, err := strconv.ParseFloat(text, 64); err == nil {
				return series{name: name, value: v}
			}
		}
	}
	return series{name: name, problem: "is no number"}
}
