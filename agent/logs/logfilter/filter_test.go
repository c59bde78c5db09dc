package logfilter_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/logs/logfilter"
	"orch/engine/api"
)

func TestLevelOf(t *testing.T) {
	for _, row := range []struct {
		line string
		want logfilter.Level
	}{
		{`{"time":"2026-01-02T15:04:05Z","level":"WARN","msg":"slow"}`, logfilter.Warn},              // Go's slog
		{`time=2026-01-02T15:04:05Z level=ERROR msg="level=info"`, logfilter.Error},                  // logfmt
		{`{"level":30,"time":1735830245000,"pid":1,"msg":"listening"}`, logfilter.Info},              // pino
		{`{"severity": "ERROR", "message": "boom"}`, logfilter.Error},                                // Google's
		{`E0102 15:04:05.000000       1 server.go:12] it failed`, logfilter.Error},                   // klog
		{`2026/01/02 15:04:05 [error] 7#7: *1 open() "/x" failed`, logfilter.Error},                  // nginx
		{`2026-01-02 15:04:05.000 UTC [1] LOG:  database system is ready`, logfilter.Info},           // PostgreSQL
		{`2026-01-02 15:04:05.000 UTC [33] FATAL:  password authentication failed`, logfilter.Error}, // PostgreSQL
		{`1:M 02 Jan 2026 15:04:05.000 # WARNING overcommit_memory is set to 0!`, logfilter.Warn},    // Redis
		{`2026-01-02 15:04:05,000 - app - DEBUG - x`, logfilter.Debug},                               // Python
		{`WARNING:root:careful`, logfilter.Warn},                                                     // Python
		{`2026-01-02T15:04:05.000Z  INFO 1 --- [main] o.s.b.Application : Started`, logfilter.Info},  // Spring
		{`2026-01-02T15:04:05.000Z ` + "\x1b[31mERROR\x1b[0m" + ` app: it failed`, logfilter.Error},  // Rust's tracing
		{"\x1b[33mwarn\x1b[39m: deprecated", logfilter.Warn},                                         // winston
		{`[Fri Jan 02 15:04:05 2026] [mpm:notice] x [crit] y`, logfilter.Error},                      // Apache
		{`panic: runtime error: index out of range`, logfilter.Error},                                // Go
		{`Traceback (most recent call last):`, logfilter.Error},                                      // Python
		{`error: no such table`, logfilter.Error},
		{`GET /errors/info HTTP/1.1 200`, logfilter.Unknown},
		{`there was no error in this line`, logfilter.Unknown},
		{`	at com.example.Main(Main.java:7)`, logfilter.Unknown},
		{``, logfilter.Unknown},
	} {
		if got := logfilter.LevelOf([]byte(row.line)); got != row.want {
			t.Errorf("%q has level %d, want %d", row.line, got, row.want)
		}
	}
}

func TestFilter(t *testing.T) {
	log := strings.Split(
		"starting|level=info ok|level=error it failed|  at line 7|level=warn slow|  why|level=info done", "|")
	start := time.Unix(1_800_000_000, 0)
	at := func(i int) *timestamppb.Timestamp { return timestamppb.New(start.Add(time.Duration(i) * time.Second)) }
	for name, row := range map[string]struct {
		filter *api.LogFilter
		want   string
	}{
		"all":   {nil, strings.Join(log, "|")},
		"level": {&api.LogFilter{Level: "warn"}, "level=error it failed|  at line 7|level=warn slow|  why"},
		"grep": {
			&api.LogFilter{Grep: "^level.*(ok|it|done)"}, "level=info ok|level=error it failed|level=info done",
		},
		"both":            {&api.LogFilter{Level: "error", Grep: "line"}, "  at line 7"},
		"until":           {&api.LogFilter{Until: at(2)}, "starting|level=info ok"},
		"until and level": {&api.LogFilter{Until: at(4), Level: "error"}, "level=error it failed|  at line 7"},
	} {
		f, err := logfilter.New(row.filter)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for i, line := range log {
			if f.Selects(at(i).AsTime(), []byte(line)) {
				got = append(got, line)
			}
		}
		if text := strings.Join(got, "|"); text != row.want {
			t.Errorf("%s: got %q, want %q", name, text, row.want)
		}
	}
	for _, bad := range []*api.LogFilter{{Level: "loud"}, {Grep: "("}} {
		if _, err := logfilter.New(bad); err == nil {
			t.Errorf("%v is accepted", bad)
		}
	}
}

func BenchmarkLevelOf(b *testing.B) {
	line := []byte(`127.0.0.1 - - [02/Jan/2026:15:04:05 +0000] "GET /products/17?page=2 HTTP/1.1" 200 5316 "-" "-"`)
	b.SetBytes(int64(len(line)))
	for b.Loop() {
		logfilter.LevelOf(line)
	}
}
