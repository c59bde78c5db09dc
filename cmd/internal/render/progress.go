// Package render prints what changes in a cluster: plans, releases, rollouts, tasks and logs.
package render

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/verdict"
	"orch/internal/prose"
)

// Progress prints the progress of a stack: on a terminal as a block of lines that is updated in place, elsewhere as a
// line for each change, or as JSON events.
type Progress struct {
	Ephemeral bool   // the cluster ends with this command
	Place     string // the cluster, for the last line; see cli.Place
	// Unowned, if set, is called once for each volume whose adoption tasks wait for. It may print and ask.
	Unowned func(*api.Volume)

	*term.Painter
	out      io.Writer
	json     bool
	endpoint endpoint
	lines    progressLines
	offered  map[string]bool // keys of the volumes that Unowned has got
	started  time.Time
}

// NewProgress returns a Progress that prints to out; output is text or json.
func NewProgress(out io.Writer, output string) *Progress {
	return &Progress{
		Painter: term.NewPainter(out), out: out, json: output == "json",
		offered: map[string]bool{}, started: time.Now(),
	}
}

// PrintEvent prints an event as a line of JSON with the time and the message.
func PrintEvent(out io.Writer, event string, m proto.Message) {
	b, err := protojson.Marshal(m)
	if err != nil {
		b, _ = json.Marshal(err.Error())
	}
	line, _ := json.Marshal(struct {
		Event string          `json:"event"`
		Time  time.Time       `json:"time"`
		Data  json.RawMessage `json:"data"`
	}{event, time.Now().UTC(), b})
	fmt.Fprintln(out, string(line))
}

// Release prints a release that was just created, with its changes, warnings and images.
func (p *Progress) Release(a *api.ApplyResponse) {
	if p.json {
		PrintEvent(p.out, "release", a)
		return
	}
	if a.Changed {
		text := fmt.Sprintf("Stack %s: release %d", a.Stack, a.Release)
		if a.Repeats > 0 {
			text += fmt.Sprintf(", which repeats release %d", a.Repeats)
		}
		fmt.Fprintln(p.out, text)
		PrintSource(p.out, a.Source)
		if a.Release > 1 {
			PrintChanges(p.out, withoutExisting(a.Changes, a.Volumes))
		}
	} else {
		fmt.Fprintf(p.out, "Stack %s: release %d is unchanged.\n", a.Stack, a.Release)
	}
	if a.ExpiresAt != nil {
		fmt.Fprintf(p.out, "It expires at %s, unless another release comes first.\n", Deadline(a.ExpiresAt))
	}
	printVolumes(p.out, a.Volumes, a.Changes, a.Changed && a.Release == 1)
	PrintDetached(p.out, a.Detached, false)
	for _, w := range a.Warnings {
		fmt.Fprintln(p.out, w)
	}
	printImageNotes(p.out, a.Images)
}

// status prints the status of the stack.
func (p *Progress) status(s verdict.Standing) {
	switch {
	case p.json:
		PrintEvent(p.out, "status", s.Stack)
	case p.Width > 0:
		p.paint(s)
	default:
		for _, line := range p.lines.next(s, time.Now()) {
			fmt.Fprintln(p.out, line)
		}
	}
}

// offer calls Unowned with the volumes that are new in a status.
func (p *Progress) offer(s *api.StackStatus) {
	for _, v := range s.Unowned {
		if p.Unowned != nil && !p.offered[v.Key()] {
			p.offered[v.Key()] = true
			p.Block("")
			p.Unowned(v)
		}
	}
}

// refresh prints a status that hasn't changed: times advance, and lines that were held back are due.
func (p *Progress) refresh(s verdict.Standing) {
	if !p.json {
		p.status(s)
	}
}

// paint updates the block of lines on a terminal.
func (p *Progress) paint(s verdict.Standing) {
	var table strings.Builder
	columns := term.NewColumns(&table)
	for _, svc := range s.Services {
		columns.Row("  "+mark(svc)+" "+svc.Status.Name, stateText(svc), ready(svc), why(svc))
	}
	_ = columns.Flush() // a strings.Builder returns no errors
	rows := make([]term.Row, 0, len(s.Services))
	for line := range strings.Lines(table.String()) {
		svc := s.Services[len(rows)]
		rows = append(rows, term.Row{
			Text: strings.TrimSuffix(line, "\n"), State: svc.Activity, Done: svc.Result == verdict.GoalMet,
		})
	}
	var head strings.Builder
	room := p.Room()
	for _, line := range headings(s) {
		head.WriteString(line + "\n")
		room--
	}
	p.Block(head.String() + term.Fold(rows, room))
}

// stateText returns the state of a service in words.
func stateText(s verdict.ServiceStanding) string {
	isJob := s.Status.Mode == api.ModeJob
	hasWaitingTask := s.Status.Running == 1 && s.Status.Reason != "" && !s.Status.FinishesOldRun
	if isJob && s.Activity == api.ServiceRunning && hasWaitingTask {
		return api.ServiceWaiting // a run counts as running before its task has started
	}
	if verdict.IsMoveBlocked(s.Status) {
		return api.ChangeBlocked
	}
	isFullyUpdated := s.Status.Want > 0 && s.Status.Updated == s.Status.Want
	if !isJob && s.Activity == api.ServiceStarting && isFullyUpdated {
		return "finishing" // only old tasks have yet to stop
	}
	if !IsOperatorRollback(s.Status.Rollout) {
		return inWords(s.Activity)
	}
	// To the engine, an operator's rollback is an update, which is itself rolled back if it fails.
	switch s.Activity {
	case api.ServiceUpdating:
		return api.ServiceRollingBack
	case api.ServiceRollingBack:
		return "undoing the rollback"
	case api.OutcomeRolledBack:
		return "rollback undone"
	default:
		return inWords(s.Activity)
	}
}

// inWords returns a state or an outcome as people write it: "rolled back".
func inWords(value string) string { return strings.ReplaceAll(value, "_", " ") }

// ready returns how many slots of a service are ready or, during an update, have the new version.
func ready(s verdict.ServiceStanding) string {
	if s.Activity == api.ServiceUpdating {
		return fmt.Sprintf("(%d of %d replaced)", s.Status.Updated, s.Status.Want)
	}
	return fmt.Sprintf("%d/%d", s.Status.Ready, s.Status.Want)
}

// mark returns a service's mark on a terminal.
func mark(s verdict.ServiceStanding) string {
	switch {
	case s.Result == verdict.GoalFailed:
		return "✗"
	case s.Result == verdict.GoalMet:
		return "✓"
	}
	return "·"
}

// why returns what a service waits for, or a warning about it.
func why(s verdict.ServiceStanding) string {
	if until := s.MonitoredUntil; until != nil {
		return "monitored until " + until.AsTime().Local().Format(time.TimeOnly)
	}
	if s.Status.FinishesOldRun { // no plan has named the run if a release was rolled back by itself
		return s.Status.Reason
	}
	// A scheduled job meets the goal also while it waits for its time, or its run for a task.
	isJobWaiting := s.Status.Mode == api.ModeJob && stateText(s) == api.ServiceWaiting
	if s.Result == verdict.GoalMet && s.Activity != api.ServiceScheduled && !isJobWaiting {
		return s.Status.Warning
	}
	if s.Activity == api.OutcomeRolledBack && !s.LacksTasks() {
		return "" // the command's error has the reason
	}
	return s.Reason
}

// printFailed prints the event for a release that has not converged. As text, the command's error reports that.
func (p *Progress) printFailed(s *api.StackStatus) {
	if p.json {
		PrintEvent(p.out, "failed", s)
	}
}

// printConverged prints that the release has converged, the addresses of its services, and finally their problems.
func (p *Progress) printConverged(s verdict.Standing) {
	if p.json {
		PrintEvent(p.out, "converged", s.Stack)
		return
	}
	where := ""
	if p.Place != "" {
		where = " on " + p.Place
	}
	fmt.Fprintf(p.out, "Converged after %s%s.\n", rounded(time.Since(p.started)), where)
	if s.Reason != "" {
		fmt.Fprintln(p.out, sentence(s.Reason))
	}
	for _, svc := range s.Services {
		p.printService(s, svc)
	}
	for _, svc := range s.Services {
		for _, one := range svc.Status.Problems {
			fmt.Fprintf(p.out, "Warning: %s: %s\n    %s\n", svc.Status.Name, term.Line(one.Text), term.Line(one.Advice))
		}
	}
}

// printService prints the notes and the addresses of a service whose stack has converged.
func (p *Progress) printService(s verdict.Standing, standing verdict.ServiceStanding) {
	stack, svc := s.Stack.Stack, standing.Status
	if svc.Mode != api.ModeJob && standing.Result == verdict.GoalMet && standing.Reason != "" { // its tasks have exited
		fmt.Fprintf(p.out, "  %s: %s; to run it again: orch service restart %s/%[1]s\n",
			svc.Name, standing.Reason, stack)
	}
	if text := rollout.LastWatch(svc.Rollout); text != "" && svc.Rollout.Release == awaitedRelease(s) {
		fmt.Fprintf(p.out, "  %s: %s\n", svc.Name, term.Line(text))
	}
	if len(svc.Finishing) > 0 {
		fmt.Fprintf(p.out, "  %s: still finishing requests: %s\n", svc.Name, prose.FirstFew(svc.Finishing))
	}
	if svc.Autoscale != nil {
		fmt.Fprintf(p.out, "  %s: %s\n", svc.Name, autoscaleText(stack, svc))
	}
	if standing.Activity == api.ServiceCompleted {
		return // nothing answers at its addresses
	}
	for _, url := range svc.Urls {
		if text := svc.HandOvers[url]; text != "" {
			url += " (" + text + ")"
		}
		fmt.Fprintf(p.out, "  %s: %s\n", svc.Name, url)
	}
	for _, port := range svc.Ports {
		fmt.Fprintf(p.out, "  %s: %s\n", svc.Name, p.endpoint.address(port))
	}
}
