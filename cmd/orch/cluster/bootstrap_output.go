package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	xterm "golang.org/x/term"

	"orch/cmd/internal/bootstrap"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/term"
	"orch/engine/api"
)

// bootstrapProgress prints the progress of hosts: on a terminal as a line for each host that is updated in place,
// elsewhere as a line for each event, or as JSON.
type bootstrapProgress struct {
	out  io.Writer
	json bool

	mu      sync.Mutex
	painter *term.Painter
	order   []string            // of hosts
	lines   map[string]term.Row // by host
	started time.Time
}

func newBootstrapProgress(out io.Writer, asJSON bool) *bootstrapProgress {
	return &bootstrapProgress{
		out: out, json: asJSON, painter: term.NewPainter(out), lines: map[string]term.Row{}, started: time.Now(),
	}
}

// write prints a line of JSON.
func (p *bootstrapProgress) write(v any) {
	b, _ := json.Marshal(v)
	fmt.Fprintln(p.out, string(b))
}

// event prints an event. bootstrap calls it from several goroutines.
func (p *bootstrapProgress) event(e bootstrap.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	line := cmp.Or(strings.TrimSpace(e.Text), strings.TrimSpace(e.Op))
	switch {
	case p.json:
		p.write(e)
	case e.Host == "":
		p.erase()
		fmt.Fprintln(p.out, line)
		p.draw()
	case e.State == bootstrap.EventWarning:
		p.erase()
		fmt.Fprintf(p.out, "%s: warning: %s\n", e.Host, line)
		p.draw()
	case p.painter.Width == 0: // the output is not a terminal
		if e.Op == bootstrap.OpProbe {
			return // findings prints the results
		}
		prefix := map[string]string{bootstrap.EventFailed: "FAILED: ", bootstrap.EventDone: "done: "}[e.State]
		fmt.Fprintf(p.out, "%s: %s%s\n", e.Host, prefix, line)
	default:
		p.updateRow(e, line)
	}
}

// updateRow shows an event in its host's row on the terminal. The caller holds p.mu.
func (p *bootstrapProgress) updateRow(e bootstrap.Event, line string) {
	if e.Op == bootstrap.OpProbe && e.State == bootstrap.EventDone {
		// Later events may have another name for the host.
		p.order = slices.DeleteFunc(p.order, func(h string) bool { return h == e.Host })
		delete(p.lines, e.Host)
		p.draw()
		return
	}
	look := eventLooks[e.State]
	if e.Op == bootstrap.OpProbe && e.State != bootstrap.EventFailed {
		line = "checking"
	}
	if _, known := p.lines[e.Host]; !known {
		p.order = append(p.order, e.Host)
	}
	p.lines[e.Host] = term.Row{
		Text:  look.mark + " " + e.Host + "  " + term.Line(line),
		State: look.state,
		Done:  e.State == bootstrap.EventDone,
	}
	p.draw()
}

// eventLooks has how a host looks on a terminal after an event, by Event.State.
var eventLooks = map[string]struct{ mark, state string }{
	bootstrap.EventStarted: {"·", "in progress"},
	bootstrap.EventDone:    {"✓", "done"},
	bootstrap.EventFailed:  {"✗", "failed"},
}

// erase removes the hosts' lines, so that other lines can be printed.
func (p *bootstrapProgress) erase() { p.painter.Block("") }

// draw prints the hosts' lines.
func (p *bootstrapProgress) draw() {
	rows := make([]term.Row, len(p.order))
	for i, h := range p.order {
		rows[i] = p.lines[h]
	}
	p.painter.Block(term.Fold(rows, p.painter.Room()))
}

// stop leaves the hosts' lines on the terminal.
func (p *bootstrapProgress) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.painter.Keep()
}

// pause leaves the terminal to another program until resume is called.
func (p *bootstrapProgress) pause() (resume func()) {
	p.mu.Lock()
	p.erase()
	return func() {
		defer p.mu.Unlock()
		p.draw()
	}
}

// ask reads a secret from the terminal.
func (p *bootstrapProgress) ask(prompt string) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprint(term.To(os.Stderr), prompt) // a prompt may come from a host
	b, err := xterm.ReadPassword(int(os.Stdin.Fd()))
	fmt.Fprintln(os.Stderr)
	p.painter.Keep()
	return string(b), err
}

// findings prints the results of the preflight checks as a table. Hosts with the same finding share a row.
func (p *bootstrapProgress) findings(all []bootstrap.Finding) {
	p.mu.Lock()
	defer p.mu.Unlock()
	type row struct{ level, text, fix string }
	var order []row
	hosts := map[row][]string{}
	for _, f := range all {
		r := row{level: "warning", text: f.Text, fix: f.Fix}
		if f.Error {
			r.level = "error"
		}
		if p.json {
			line := map[string]any{
				"host": f.Host.String(), "state": r.level, "op": "preflight", "text": r.text, "fix": r.fix,
			}
			if len(f.Commands) > 0 {
				line["commands"] = f.Commands
			}
			p.write(line)
			continue
		}
		if hosts[r] == nil {
			order = append(order, r)
		}
		hosts[r] = append(hosts[r], f.Host.String())
	}
	if len(order) == 0 {
		return
	}
	p.erase()
	p.order, p.lines = nil, map[string]term.Row{}
	columns := term.NewColumns(p.out)
	columns.Row("HOST", "", "FINDING", "FIX")
	for _, r := range order {
		columns.Row(strings.Join(hosts[r], ", "), r.level, r.text, r.fix)
	}
	_ = columns.Flush() // errors of the output are ignored here, as for all other lines
	for _, f := range all {
		if len(f.Commands) > 0 {
			fmt.Fprintf(p.out, "\nAs root on %s:\n", f.Host)
		}
		for _, command := range f.Commands {
			fmt.Fprintf(p.out, "  %s\n", term.Line(command))
		}
	}
}

// plans prints what --dry-run would do.
func (p *bootstrapProgress) plans(all []bootstrap.HostPlan) {
	for _, h := range all {
		switch {
		case p.json:
			p.write(h)
			continue
		case len(h.Ops) == 0:
			fmt.Fprintf(p.out, "%s (%s): nothing to do\n", h.Host, api.RoleName(h.Role))
			continue
		}
		fmt.Fprintf(p.out, "%s (%s):\n", h.Host, api.RoleName(h.Role))
		for _, op := range h.Ops {
			fmt.Fprintf(p.out, "  %s\n", op.Text)
		}
	}
}

// summary prints the result.
func (p *bootstrapProgress) summary(r *bootstrap.Result, reset, dryRun bool) {
	hosts := cli.Counted(r.Changed, "host")
	switch {
	case p.json:
		p.write(map[string]any{"state": "end", "cluster": r.Cluster, "changed": r.Changed, "failed": len(r.Failed)})
	case dryRun:
		fmt.Fprintln(p.out, "Nothing was changed (--dry-run).")
	case reset:
		fmt.Fprintf(p.out, "%s reset after %s.\n", hosts, time.Since(p.started).Round(100*time.Millisecond))
	case r.Changed == 0 && len(r.Failed) == 0:
		fmt.Fprintf(p.out, "Nothing to do: all hosts are nodes of cluster %q and up to date.\n", r.Cluster)
	default:
		fmt.Fprintf(p.out, "Cluster %q: %s changed after %s. `orch node ls` lists them.\n",
			r.Cluster, hosts, time.Since(p.started).Round(100*time.Millisecond))
	}
}
