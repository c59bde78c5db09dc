package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Influx queries an InfluxDB 1.x server through its /query endpoint.
type Influx struct {
	URL      string // "http://influxdb:8086"
	Database string // "telegraf"
}

// Readings is the data that the dashboard shows.
type Readings struct {
	Database string `json:"database"`
	Window   int    `json:"window"` // seconds
	Points   int    `json:"points"` // of all hosts
	Hosts    []Host `json:"hosts"`
}

// Host holds the readings of one host that runs Telegraf.
type Host struct {
	Name   string  `json:"name"`
	CPU    []CPU   `json:"cpu"` // oldest first
	Memory *Memory `json:"memory,omitempty"`
	Load1  float64 `json:"load1"`
	Cores  int     `json:"cores"`  // 0: unknown
	Uptime int64   `json:"uptime"` // seconds
}

// CPU is one reading of all of a host's cores together, in percent.
type CPU struct {
	Time   int64   `json:"t"` // Unix milliseconds
	Busy   float64 `json:"busy"`
	User   float64 `json:"user"`
	System float64 `json:"system"`
	IOWait float64 `json:"iowait"`
}

// Memory is in bytes.
type Memory struct {
	Used  float64 `json:"used"`
	Total float64 `json:"total"`
}

// Read returns the readings of the last window. If there is no data yet (the
// database is created by Telegraf's first write), Points is 0.
func (in *Influx) Read(ctx context.Context, window time.Duration) (*Readings, error) {
	seconds := int(window.Seconds())
	since := fmt.Sprintf("time > now() - %ds", seconds)
	results, err := in.query(ctx,
		`SELECT usage_idle, usage_user, usage_system, usage_iowait FROM cpu `+
			`WHERE cpu = 'cpu-total' AND `+since+` GROUP BY host`,
		`SELECT last(used), total FROM mem WHERE `+since+` GROUP BY host`,
		`SELECT last(load1), n_cpus, uptime FROM system WHERE `+since+` GROUP BY host`)
	if err != nil {
		return nil, err
	}
	r := &Readings{Database: in.Database, Window: seconds, Hosts: []Host{}}
	index := map[string]int{}
	for _, s := range results[0].Series {
		h := Host{Name: s.Tags["host"]}
		for row := range s.Values {
			if idle, ok := s.number(row, "usage_idle"); ok {
				h.CPU = append(h.CPU, CPU{
					Time:   int64(s.or0(row, "time")),
					Busy:   min(100, max(0, 100-idle)),
					User:   s.or0(row, "usage_user"),
					System: s.or0(row, "usage_system"),
					IOWait: s.or0(row, "usage_iowait"),
				})
			}
		}
		if len(h.CPU) == 0 {
			continue
		}
		index[h.Name] = len(r.Hosts)
		r.Hosts = append(r.Hosts, h)
		r.Points += len(h.CPU)
	}
	for _, s := range results[1].Series {
		if i, ok := index[s.Tags["host"]]; ok && len(s.Values) > 0 {
			r.Hosts[i].Memory = &Memory{Used: s.or0(0, "last"), Total: s.or0(0, "total")}
		}
	}
	for _, s := range results[2].Series {
		if i, ok := index[s.Tags["host"]]; ok && len(s.Values) > 0 {
			h := &r.Hosts[i]
			h.Load1 = s.or0(0, "last")
			h.Cores = int(s.or0(0, "n_cpus"))
			h.Uptime = int64(s.or0(0, "uptime"))
		}
	}
	return r, nil
}

// result is that of one statement; see /query in the API reference of InfluxDB 1.8.
type result struct {
	Error  string   `json:"error"`
	Series []series `json:"series"`
}

type series struct {
	Tags    map[string]string `json:"tags"`
	Columns []string          `json:"columns"`
	Values  [][]any           `json:"values"`
}

// number returns a value, and whether it is a number.
func (s series) number(row int, column string) (float64, bool) {
	for i, c := range s.Columns {
		if c == column && i < len(s.Values[row]) {
			f, ok := s.Values[row][i].(float64)
			return f, ok
		}
	}
	return 0, false
}

func (s series) or0(row int, column string) float64 {
	f, _ := s.number(row, column)
	return f
}

// results runs a query and returns the "results" array of InfluxDB's response. An empty retention policy is the
// database's default.
func (in *Influx) results(ctx context.Context, database, policy, epoch, query string) (json.RawMessage, error) {
	form := url.Values{"db": {database}, "rp": {policy}, "epoch": {epoch}, "q": {query}}
	endpoint := strings.TrimSuffix(in.URL, "/") + "/query?" + form.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, endpoint, nil)
	if err != nil {
		return nil, fmt.Errorf("cannot query InfluxDB at %s: %w", in.URL, err)
	}
	client := &http.Client{Timeout: 3 * time.Second}
	resp, err := client.Do(req)
	if err != nil {
		if ue, ok := errors.AsType[*url.Error](err); ok { // its text contains the whole query
			err = ue.Err
		}
		return nil, fmt.Errorf("InfluxDB at %s does not answer: %w", in.URL, err)
	}
	defer resp.Body.Close()
	var answer struct {
		Results json.RawMessage `json:"results"`
		Error   string          `json:"error"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
		return nil, fmt.Errorf("%s answers %s, but not as InfluxDB 1.x does: %w", in.URL, resp.Status, err)
	}
	if answer.Error != "" {
		return nil, fmt.Errorf("InfluxDB at %s refuses: %s", in.URL, answer.Error)
	}
	return answer.Results, nil
}

// query runs statements in one request and returns a result for each.
func (in *Influx) query(ctx context.Context, statements ...string) ([]result, error) {
	raw, err := in.results(ctx, in.Database, "", "ms", strings.Join(statements, "; "))
	if err != nil {
		return nil, err
	}
	var decoded []result
	if err := json.Unmarshal(raw, &decoded); err != nil {
		return nil, fmt.Errorf("%s answers, but not as InfluxDB 1.x does: %w", in.URL, err)
	}
	// The statements after one with an error have no results.
	results := make([]result, len(statements))
	for i, r := range decoded {
		if strings.HasPrefix(r.Error, "database not found") {
			break
		}
		if r.Error != "" {
			return nil, fmt.Errorf("InfluxDB at %s refuses: %s", in.URL, r.Error)
		}
		if i < len(results) {
			results[i] = r
		}
	}
	return results, nil
}
