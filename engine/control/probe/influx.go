package probe

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"orch/engine/api"
)

// influxdb is the response of InfluxDB 1.x to an InfluxQL query, see
// https://docs.influxdata.com/influxdb/v1/tools/api/#query-http-endpoint
type influxdb struct {
	Error   string `json:"error"`
	Results []struct {
		Error   string `json:"error"`
		Partial bool   `json:"partial"`
		Series  []struct {
			Name    string            `json:"name"`
			Tags    map[string]string `json:"tags"`
			Values  [][]any           `json:"values"`
			Partial bool              `json:"partial"`
		} `json:"series"`
	} `json:"results"`
}

// queryInflux runs an InfluxQL query. It returns the last column of the last row of every series.
func (a *Asker) queryInflux(ctx context.Context, p *api.Probe) ([]series, error) {
	var result influxdb
	response, err := a.query(ctx, p, "query", url.Values{"db": {p.Db}, "q": {p.Query}}, &result)
	switch {
	case err != nil:
		return nil, err
	case result.Error != "":
		return nil, errors.New(withDetail(response.summary, result.Error))
	case response.StatusCode != http.StatusOK || result.Results == nil:
		return nil, response.unexpected(", but not the answer of an InfluxDB", nil)
	}
	var all []series
	for _, r := range result.Results {
		if r.Error != "" {
			return nil, errors.New(withDetail(response.summary, r.Error))
		}
		for _, s := range r.Series {
			one := lastValue(s.Values)
			one.name = labelled(s.Name, s.Tags)
			// InfluxDB has truncated its response. If it marks the whole result, none of that result's series is
			// trusted.
			if r.Partial || s.Partial {
				one.problem = "has more rows than one answer holds, so the last is unknown"
			}
			all = append(all, one)
		}
	}
	return all, nil
}

// lastValue returns the value of a series that counts. If it is null, as for a period without points, an
// older value is not used instead: it says nothing about the present.
func lastValue(rows [][]any) series {
	if len(rows) == 0 || len(rows[len(rows)-1]) == 0 {
		return series{problem: "has no rows"}
	}
	row := rows[len(rows)-1]
	switch v := row[len(row)-1].(type) {
	case float64:
		return series{value: v}
	case nil:
		return series{problem: "ends with null"}
	}
	return series{problem: "ends with no number"}
}
