package language

import (
	"encoding/json"
	"io"
	"time"

	"orch/playbooks/playtest"
)

// testEvent is a line of `orch test -o json`. It has the fields and actions of `go test -json` (`go doc test2json`), so
// that tools which read those events can read these, too. A file stands for Go's package.
type testEvent struct {
	Time    time.Time
	Action  string   // start, run, output, pass, fail, skip
	Package string   // the file
	Test    string   `json:",omitempty"` // "": the event is about the file
	Elapsed *float64 `json:",omitempty"` // seconds; for pass, fail and skip
	Output  string   `json:",omitempty"` // one line, with its end
	*testResult
}

// testResult is added to one event for each result: the last one of a test, or the failure of a file that can't be
// evaluated. It has no "output", because encoding/json ignores case and would decode that list into Output.
type testResult struct {
	File    string        `json:"file"`
	Name    string        `json:"test,omitempty"`
	Took    time.Duration `json:"elapsed_ns"`
	Failure string        `json:"failure,omitempty"`
}

// eventReport writes testEvents.
type eventReport struct {
	out     *json.Encoder
	now     func() time.Time
	file    string // the current one; "" before the first
	started time.Time
	outcome string // of the file: skip until a test has run
}

func newEventReport(out io.Writer) *eventReport {
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	return &eventReport{out: e, now: time.Now}
}

func (r *eventReport) write(e testEvent) {
	e.Time, e.Package = r.now(), r.file
	_ = r.out.Encode(e) // fails only if nobody reads the output any more
}

func (r *eventReport) start(p playtest.Place) {
	if p.File != r.file { // a file is evaluated again if a test used up its process
		_ = r.end()
		r.file = p.File
		r.started = r.now()
		r.outcome = "skip"
		r.write(testEvent{Action: "start"})
	}
	if p.Test != "" {
		r.write(testEvent{Action: "run", Test: p.Test})
	}
}

func (r *eventReport) result(t playtest.Result) {
	for _, line := range t.Output {
		r.write(testEvent{Action: "output", Test: t.Test, Output: line + "\n"})
	}
	result := &testResult{File: t.File, Name: t.Test, Took: t.Elapsed, Failure: t.Failure}
	action := "pass"
	if !t.OK() {
		action = "fail"
		failure := testEvent{Action: "output", Test: t.Test, Output: t.Failure + "\n"}
		if t.Test == "" {
			failure.testResult = result
		}
		r.write(failure)
	}
	if r.outcome != "fail" {
		r.outcome = action
	}
	if t.Test != "" {
		r.write(testEvent{Action: action, Test: t.Test, Elapsed: new(t.Elapsed.Seconds()), testResult: result})
	}
}

// end writes the outcome of the last file.
func (r *eventReport) end() error {
	if r.file != "" {
		r.write(testEvent{Action: r.outcome, Elapsed: new(r.now().Sub(r.started).Seconds())})
	}
	return nil
}
