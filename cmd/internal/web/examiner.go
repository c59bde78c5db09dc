package web

import (
	"context"
	"slices"
	"sync"
	"time"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/doctor"
	"orch/engine/monitor/problem"
	"orch/internal/wake"
)

const (
	examineTimeout = 20 * time.Second
	// examineGrace is how long after the start of an examination a page that is being loaded still waits for it.
	examineGrace = 600 * time.Millisecond
	// diagnosisLife is how long a diagnosis is shown if no other one follows.
	diagnosisLife = time.Minute
)

// The pauses between two examinations: when a page with findings is opened, after a change of state, and otherwise.
const (
	examineOnLoad   = time.Second
	examineOnChange = 3 * time.Second
	examineEvery    = 20 * time.Second
)

// diagnosis is the result of an examination. The zero value means that there is none yet.
type diagnosis struct {
	at       time.Time
	findings []problem.Finding
	err      error
}

// failure returns the notice for an examination that has failed, or none.
func (d diagnosis) failure() []notice {
	if d.err == nil {
		return nil
	}
	title := link{Text: "The cluster can't be checked for problems"}
	return []notice{{Tone: warn, Title: title, Text: []string{clients.Explain(d.err)}}}
}

// examiner runs the doctor on request, in the background, because it asks all nodes and may hang on a lost one.
type examiner struct {
	client clients.Cluster
	wanted wake.Signal

	mu      sync.Mutex
	last    diagnosis
	started time.Time     // of the newest examination
	ended   chan struct{} // closed when that ends; nil: none is in progress
}

// run examines the cluster whenever that is requested, until ctx ends. It sets news after each examination.
func (e *examiner) run(ctx context.Context, news *wake.Signal) {
	e.wanted.Each(ctx, func() {
		ctx, cancel := context.WithTimeout(ctx, examineTimeout)
		defer cancel()
		var report *doctor.Report
		err := guarded(func() (err error) {
			// The check of networks has each node connect to all others, which is too much to repeat.
			report, err = doctor.Examine(ctx, e.client, doctor.Options{SkipNetworks: true})
			return err
		})
		e.mu.Lock()
		defer e.mu.Unlock()
		e.last = diagnosis{at: time.Now(), err: err}
		if err == nil {
			e.last.findings = append(report.Findings, slices.DeleteFunc(report.Notes, problem.Finding.IsRoutine)...)
			e.last.findings = append(e.last.findings, report.Acknowledged...)
		}
		close(e.ended)
		e.ended = nil
		news.Set()
	})
}

// follow requests an examination for a page that is being opened. The page calls the result for each frame, which
// returns the newest diagnosis and requests the next one when that is due.
func (e *examiner) follow() func(*clusterState) diagnosis {
	e.request(examineOnLoad)
	examined := "" // the states when the last examination was requested
	return func(cs *clusterState) diagnosis {
		states := cs.states()
		if examined == "" {
			examined = states // the request above covers the first frame
		}
		pause := examineEvery
		if states != examined {
			pause = examineOnChange
		}
		if cs.problem == "" && e.request(pause) {
			examined = states
		}
		return e.latest()
	}
}

// request starts an examination and reports whether it did. It doesn't during another one, or for a pause after it.
func (e *examiner) request(pause time.Duration) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.ended != nil || time.Since(e.last.at) < pause {
		return false
	}
	e.started, e.ended = time.Now(), make(chan struct{})
	e.wanted.Set()
	return true
}

// await waits for the examination in progress, until examineGrace after its start at most.
func (e *examiner) await(ctx context.Context) {
	e.mu.Lock()
	started, ended := e.started, e.ended
	e.mu.Unlock()
	if ended == nil {
		return
	}
	select {
	case <-ended:
	case <-ctx.Done():
	case <-time.After(time.Until(started.Add(examineGrace))):
	}
}

// latest returns the newest diagnosis, unless that is too old.
func (e *examiner) latest() diagnosis {
	e.mu.Lock()
	defer e.mu.Unlock()
	if time.Since(e.last.at) > diagnosisLife {
		return diagnosis{}
	}
	return e.last
}
