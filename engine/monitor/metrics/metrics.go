// Package metrics exports an engine and its cluster as Prometheus metrics. Every engine reports itself, and only the
// leader the cluster. So nothing is counted twice if all engines are scraped.
package metrics

import (
	"bytes"
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/common/expfmt"

	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/state"
)

// Engine is the state of one engine.
type Engine struct {
	Version string
	Leads   bool
	Unfit   string    // why it can't do its work; empty: it can
	Contact time.Time // with the leader; zero: none yet
	Term    uint64    // raft's
	Applied uint64    // index of the last applied entry of the log
	Timings *Timings  // may be nil

	Committed uint64        // index of the last committed entry
	Stall     time.Duration // how long changes have been waiting without any commit
}

// Cluster is the state of a cluster, with what its nodes use.
type Cluster struct {
	View     state.View
	Usage    *api.GetUsageResponse
	Findings []problem.Finding // of the leader's newest examination
}

// Exporter exports metrics. New returns one. It is safe for concurrent use.
type Exporter struct {
	engine  func() Engine
	cluster func(context.Context) *Cluster
	process *prometheus.Registry
	logger  *slog.Logger
}

// New returns an Exporter. cluster returns nil unless this engine leads.
func New(engine func() Engine, cluster func(context.Context) *Cluster, logger *slog.Logger) *Exporter {
	e := &Exporter{engine: engine, cluster: cluster, process: prometheus.NewRegistry(), logger: logger}
	e.process.MustRegister(
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return e
}

// ServeHTTP serves the metrics as Prometheus text or, if the client accepts it, OpenMetrics.
func (e *Exporter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	promhttp.HandlerFor(e.gatherer(r.Context()), promhttp.HandlerOpts{
		EnableOpenMetrics: true, ErrorLog: slog.NewLogLogger(e.logger.Handler(), slog.LevelWarn),
	}).ServeHTTP(w, r)
}

// Text returns the metrics as Prometheus text.
func (e *Exporter) Text(ctx context.Context) ([]byte, error) {
	families, err := e.gatherer(ctx).Gather()
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	for _, f := range families {
		if _, err := expfmt.MetricFamilyToText(&out, f); err != nil {
			return nil, err
		}
	}
	return out.Bytes(), nil
}

func (e *Exporter) gatherer(ctx context.Context) prometheus.Gatherer {
	scrape := prometheus.NewRegistry()
	scrape.MustRegister(collector(func(out samples) {
		e.engine().collect(out)
		if c := e.cluster(ctx); c != nil {
			c.collect(out, time.Now())
		}
	}))
	return prometheus.Gatherers{e.process, scrape}
}

// samples gets the metrics of one scrape.
type samples chan<- prometheus.Metric

// collector is a prometheus.Collector whose metrics only live as long as what they are about. It describes none in
// advance.
type collector func(samples)

func (collector) Describe(chan<- *prometheus.Desc) {}

func (c collector) Collect(out chan<- prometheus.Metric) { c(out) }

// family is a metric with its labels.
type family struct {
	*prometheus.Desc
	kind prometheus.ValueType
}

func gauge(name, help string, labels ...string) family {
	return family{prometheus.NewDesc("orch_"+name, help, labels, nil), prometheus.GaugeValue}
}

func counter(name, help string, labels ...string) family {
	return family{prometheus.NewDesc("orch_"+name, help, labels, nil), prometheus.CounterValue}
}

// add adds a value, with the values of the labels.
func (out samples) add(f family, value float64, labels ...string) {
	out <- prometheus.MustNewConstMetric(f.Desc, f.kind, value, labels...)
}

// flag adds 1 or 0.
func (out samples) flag(f family, is bool, labels ...string) {
	value := 0.0
	if is {
		value = 1
	}
	out.add(f, value, labels...)
}
