package hosts

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/assert"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

//orch:covers engine/monitor/problem engine/monitor/examiner agent/symptom cmd/e2e/hosts/problems_table_test.go

// TestProblems injects the table of faults while clients send requests. For each, the doctor names the cause, and a
// default webhook gets one message, and one more when it has healed. A webhook for a stack hears only of that stack.
// RUN=Problems/NAME selects a row. The times are logged beside their goals, and not asserted.
func TestProblems(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	d := newDrill(w)
	var all, healed []*trial
	defer func() { finish(all) }()
	start := func(r round) (trials []*trial) {
		for i, row := range faults {
			if row.round == r {
				trials = append(trials, d.start(w, row, firstFaultPort+i)...)
			}
		}
		all = append(all, trials...)
		inStep(trials, (*trial).setUp)
		return trials
	}
	// The messages about the end of one round arrive while the next one begins.
	heal := func(trials []*trial) {
		if len(trials) > 0 {
			inStep(healed, (*trial).awaitEnd)
			inStep(trials, (*trial).end)
			d.awaitHealth(w)
			inStep(trials, (*trial).retire)
			healed = trials
		}
	}

	services, leader := start(ofServices), start(ofLeader)
	inStep(services, (*trial).begin)
	inStep(leader, (*trial).begin)
	open := slices.Concat(services, leader)
	if slices.ContainsFunc(open, func(f *trial) bool { return f.first == "" }) {
		// A message about maintenance, or one that the new leader repeats, would arrive before this fault's.
		later := d.newTrial(w, laterFault, firstFaultPort+len(faults))
		later.setUp()
		later.begin()
		all, open = append(all, later), append(open, later)
	}
	heal(open)
	for r := ofLeader + 1; r < rounds; r++ {
		trials := start(r)
		inStep(trials, (*trial).begin)
		heal(trials)
	}
	inStep(healed, (*trial).awaitEnd)
	d.awaitHealth(w)
	d.awaitSilence(w)

	inStep(all, (*trial).checkMessages)
	for _, m := range d.messages(defaultHook) {
		if m.Stack != lastStack && !slices.ContainsFunc(all, func(f *trial) bool { return f.owns(m) }) {
			t.Errorf("no fault explains the message %s", m)
		}
	}
	t.Log("\n" + timeTable(all))
}

const (
	firstFaultPort = 9100
	defaultHook    = "default" // the other webhooks are named after their stacks
	lastStack      = "last"
)

// laterFault runs whichever rows are selected, to show that nothing was sent before its message.
var laterFault = fault{
	name: "new-leader", inject: behaves("errors"), heal: behaves(""),
	code: "requests_failing", cause: "responded with status 500", first: raised,
}

// endings has the types of the messages that take others back. Any problem may end with problem.ended instead.
var endings = map[string]string{
	"node.down": "node.up", "node.runtime_down": "node.runtime_up", "volume.missing": "volume.abandoned",
}

// drill is what all faults share: the hosts, the webhooks' receiver, and a doctor that runs all the time.
type drill struct {
	places       map[place]*testhosts.Host
	hostsContext context.Context
	receiver     string        // URL
	turns        chan struct{} // limits how many trials run commands at a time

	mu       sync.Mutex
	received []message
	report   diagnosis // the newest
}

// message is an event, as a webhook or `orch events` has it.
type message struct {
	Type, Stack, Service, Node, Volume, Code, Fix, Text string

	hook string
	at   time.Time
}

func (m message) String() string { return m.at.Format(time.TimeOnly) + " " + m.Code + " " + m.Text }

// diagnosis is the result of `orch doctor -o json`.
type diagnosis struct {
	Problems, Notes []finding

	began, ended time.Time
	isHealthy    bool // it has exited with 0
}

type finding struct {
	Code, Kind, Subject, Stack, Message, Fix string
	Consequences                             []finding
}

func newDrill(w *world) *drill {
	lead, rest := w.Leader()
	d := &drill{
		places: map[place]*testhosts.Host{firstLeader: lead, home: rest[0], spare: rest[1]}, hostsContext: w.Context(),
		turns: make(chan struct{}, 3),
	}
	e2e.Must(w.T, os.Mkdir(filepath.Join(w.Dir, "faults"), 0o755))

	gateway := lead.Addr[:strings.LastIndex(lead.Addr, ".")] + ".1"
	listener, err := net.Listen("tcp", gateway+":0")
	e2e.Must(w.T, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{
		Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			m := message{hook: r.URL.Path[1:], at: time.Now()}
			assert.NoError(w.T, json.NewDecoder(r.Body).Decode(&m))
			w.Logf("webhook %s: %s", m.hook, m)
			d.mu.Lock()
			defer d.mu.Unlock()
			d.received = append(d.received, m)
		}),
	}}
	server.Start()
	w.Cleanup(server.Close)
	d.receiver = server.URL
	w.Orch(d.places[home], "webhook", "add", defaultHook, d.receiver+"/"+defaultHook)

	var doctor sync.WaitGroup
	w.Cleanup(doctor.Wait)
	doctor.Go(func() {
		every(w.Context(), 2*time.Second, func() {
			report := diagnosis{began: time.Now()}
			out, err := w.Command(d.places[home], "doctor", "-o", "json").Cmd.Output() // too much for the log
			if report.ended, report.isHealthy = time.Now(), err == nil; json.Unmarshal(out, &report) == nil {
				d.mu.Lock()
				defer d.mu.Unlock()
				d.report = report
			}
		})
	})
	return d
}

// every calls do at an interval until ctx ends.
func every(ctx context.Context, interval time.Duration, do func()) {
	for tick := time.Tick(interval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			do()
		}
	}
}

func (d *drill) messages(hook string) []message {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(d.received), func(m message) bool { return m.hook != hook })
}

// awaitDoctor waits for a run of the doctor that begins after this call and matches, and returns when that has ended.
// Otherwise it returns zero, and the test fails but continues, so that the fault is healed for the other rows.
func (d *drill) awaitDoctor(t *testing.T, what string, matches func(diagnosis) bool) time.Time {
	t.Helper()
	var report diagnosis
	since := time.Now()
	if e2e.Becomes(e2e.Awaited, func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		report = d.report
		return report.began.After(since) && matches(report)
	}) {
		return report.ended
	}
	t.Errorf("orch doctor doesn't %s: problems %+v, notes %+v", what, report.Problems, report.Notes)
	return time.Time{}
}

func (d *drill) awaitHealth(w *world) {
	w.Helper()
	d.awaitDoctor(w.T, "exit with 0", func(r diagnosis) bool { return r.isHealthy })
}

// openProblems returns the problems that the leader has raised and not ended, whether or not webhooks have got them.
func (d *drill) openProblems(w *world) (open []message, isKnown bool) {
	out, err := w.Command(d.places[home], "events", "-o", "json").Cmd.Output() // too much for the log
	for line := range strings.Lines(string(out)) {
		var event struct{ Data message }
		e2e.Must(w.T, json.Unmarshal([]byte(line), &event))
		e := event.Data
		if !strings.HasPrefix(e.Type, "problem.") {
			continue
		}
		open = slices.DeleteFunc(open, func(o message) bool { // the code of a service's problem may change
			return o.Stack == e.Stack && o.Service == e.Service && o.Node == e.Node && o.Volume == e.Volume &&
				(o.Code == e.Code || e.Service != "")
		})
		if e.Type == raised {
			open = append(open, e)
		}
	}
	return open, err == nil
}

// awaitSilence waits until all problems have ended, and the default webhook has got all messages about them.
func (d *drill) awaitSilence(w *world) {
	w.Eventually("all problems have ended", func() bool {
		open, isKnown := d.openProblems(w)
		return isKnown && len(open) == 0
	})
	last := d.newTrial(w, fault{name: lastStack, service: checked}, firstFaultPort-1)
	_ = last.deployCommand(`env = {"FAULT": "crash"}, restart = restart("none")`).Run() // it is meant to fail
	w.Eventually("the failed release is reported", func() bool { return len(last.own()) > 0 })
}

// trial is a fault in progress. Its steps run in its own subtest.
type trial struct {
	*world
	*drill
	fault
	host      *testhosts.Host // of its task
	port      int             // of its client
	published int
	isCrashed bool
	thaw      func() error // ends the hang of its host's disk

	steps chan func() // nil: it has no subtest
	done  chan struct{}

	stopClient              func()
	requests, failures      atomic.Int64
	injected, named, healed time.Time
	over                    time.Time // when the message about its end had arrived
}

func (d *drill) newTrial(w *world, row fault, port int) *trial {
	return &trial{world: w, drill: d, fault: row, host: d.places[row.on], port: port, published: port}
}

// start starts the subtest of a row, and returns its trial unless -run leaves it out.
func (d *drill) start(w *world, row fault, port int) []*trial {
	f, began := d.newTrial(w, row, port), make(chan struct{})
	f.steps, f.done = make(chan func()), make(chan struct{})
	go func() {
		defer close(f.done)
		w.Run(row.name, func(t *testing.T) {
			f.world = w.on(t)
			defer func() {
				if f.isCrashed { // the harness can only clean up after hosts that run
					f.boot()
				}
			}()
			close(began)
			for step := range f.steps {
				step()
			}
		})
	}()
	select {
	case <-began:
		return []*trial{f}
	case <-f.done:
		return nil
	}
}

// inStep runs a step of all trials at the same time, except for those whose subtests have ended.
func inStep(all []*trial, step func(*trial)) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, f := range all {
		if f.steps == nil {
			defer step(f) // in this goroutine, which is its test's, once the others have begun
			continue
		}
		running.Add(1)
		select {
		case f.steps <- func() { defer running.Done(); step(f) }:
		case <-f.done:
			running.Done()
		}
	}
}

// finish ends the subtests.
func finish(all []*trial) {
	for _, f := range all {
		if f.steps != nil {
			close(f.steps)
			<-f.done
		}
	}
}

const faultPlaybook = `published = %d
args = dict(image = %q, constraints = ["node.hostname == %s"], stop_grace = "1s", drain = "0s",
    ports = [port(8888, publish = published, protocol = "http")], update = rollout(monitor = "0s"),
    env = {"FAULT_FILE": "/faults/%s"}, mounts = [bind("%s/faults", "/faults", read_only = True)])
stack(%[4]q, services = [service("web", **dict(dict(args, %[6]s), %s))])
`

// deployCommand returns the command that deploys the service, with further arguments that replace those of its row.
func (f *trial) deployCommand(more string, flags ...string) *e2e.Cmd {
	text := fmt.Sprintf(faultPlaybook, f.published, e2e.Image, f.host.Name, f.name, f.Dir, f.service, more)
	return f.Command(f.places[home], append([]string{"deploy", "--yes", f.playbook(f.name, text)}, flags...)...)
}

func (f *trial) deploy(more string) string {
	f.Helper()
	out, err := f.deployCommand(more).CombinedOutput()
	assert.NoError(f.T, err, "orch deploy")
	return string(out)
}

func (f *trial) orch(args ...string) {
	f.Helper()
	assert.NoError(f.T, f.Command(f.places[home], args...).Run(), "orch %s", args)
}

// inTurn calls do once few other trials are busy. Otherwise the times would show how long a host takes to start a dozen
// containers at once.
func (d *drill) inTurn(do func()) {
	d.turns <- struct{}{}
	defer func() { <-d.turns }()
	do()
}

// setUp deploys the healthy service with its webhook, and starts its client.
func (f *trial) setUp() {
	f.inTurn(func() {
		if f.prepare != nil {
			f.prepare(f)
		}
		f.deploy("")
	})
	f.orch("webhook", "add", f.name, f.receiver+"/"+f.name, "--stack", f.name)
	f.Eventually("the service responds", f.request)

	var client sync.WaitGroup
	ctx, cancel := context.WithCancel(f.Context())
	f.stopClient = func() { cancel(); client.Wait() }
	f.Cleanup(f.stopClient)
	client.Go(func() {
		every(ctx, 500*time.Millisecond, func() {
			client.Go(func() {
				if f.requests.Add(1); !f.request() {
					f.failures.Add(1)
				}
			})
		})
	})
}

// request sends one request, and reports whether it has succeeded.
func (f *trial) request() bool {
	url := fmt.Sprintf("http://%s:%d/", f.places[home].Addr, f.port)
	r, _ := http.NewRequest(http.MethodGet, url, nil) // the URL is valid
	r.Host, r.Close = f.name+".example.com", true
	response, err := e2e.Impatient.Do(r)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return err == nil && response.StatusCode == http.StatusOK
}

// isAbout reports whether a finding or a message with this stack and code concerns the fault.
func (f *trial) isAbout(stack, code string) bool {
	return stack == f.name || stack == "" && code == f.code
}

// findings returns what the doctor says about the fault.
func (f *trial) findings(r diagnosis) (all []finding) {
	for _, top := range slices.Concat(r.Problems, r.Notes) {
		all = append(append(all, top), top.Consequences...)
	}
	return slices.DeleteFunc(all, func(x finding) bool { return !f.isAbout(x.Stack, x.Code) })
}

// owns reports whether a message is about the fault.
func (f *trial) owns(m message) bool {
	isDuring := m.at.After(f.injected) && (f.over.IsZero() || m.at.Before(f.over))
	if f.mayRepeat && m.Node != f.host.Name && m.Stack == "" {
		return false
	}
	if m.Stack == "" && m.Code == "" {
		return isDuring && (m.Node == "" || m.Node == f.host.Name) &&
			slices.Contains([]string{f.first, endings[f.first], f.also}, m.Type)
	}
	return f.isAbout(m.Stack, m.Code) && (m.Stack != "" || isDuring && f.first != "")
}

// own returns the default webhook's messages about the fault, without those about another risk.
func (f *trial) own() []message {
	return slices.DeleteFunc(f.messages(defaultHook), func(m message) bool {
		return !f.owns(m) || m.Type == f.also || isRegression(m)
	})
}

// isRegression reports whether a message blames a release, as it may for any fault that follows one.
func isRegression(m message) bool { return m.Type == "release.regressed" }

func (f *trial) isEnding(m message) bool {
	return m.Type == "problem.ended" || m.Type == endings[f.first]
}

func (f *trial) await(what string, is func() bool) {
	f.Helper()
	if !e2e.Becomes(e2e.Awaited, is) {
		f.Errorf("%s: it never came to pass", what)
	}
}

// begin injects the fault, and waits until the doctor names it and the webhook has heard of it.
func (f *trial) begin() {
	f.inTurn(func() {
		f.injected = time.Now()
		f.inject(f)
	})
	if f.code == "" {
		f.await("requests fail", func() bool { return f.isHarmless || f.failures.Load() > 0 })
		return
	}
	f.named = f.awaitDoctor(f.T, fmt.Sprintf("name %s with %q", f.code, f.cause), func(r diagnosis) bool {
		return slices.ContainsFunc(f.findings(r), func(x finding) bool {
			isNamed := x.Code == f.code && strings.Contains(x.Message+"\n"+x.Fix, f.cause)
			if isNamed {
				f.Logf("orch doctor: %s\n%s", x.Message, x.Fix)
			}
			return isNamed
		})
	})
	if f.first == "" || f.named.IsZero() {
		return
	}
	f.await("the webhook hears of it", func() bool { return len(f.own()) > 0 })
	if own := f.own(); f.mayRepeat && len(own) > 0 && own[0].Type == raised {
		f.first = raised
	}
	if f.first != raised { // it has to last until the leader might report it a second time
		f.await("it becomes a problem", func() bool {
			open, _ := f.openProblems(f.world)
			return slices.ContainsFunc(open, func(e message) bool { return f.isAbout(e.Stack, e.Code) })
		})
	}
}

// end heals the fault.
func (f *trial) end() {
	if f.code == "" {
		f.awaitDoctor(f.T, "leave the stack alone", func(r diagnosis) bool { return len(f.findings(r)) == 0 })
	}
	f.inTurn(func() {
		f.healed = time.Now()
		f.heal(f)
	})
	f.await("the service responds again", f.request)
}

// retire stops the stack of a fault that must send nothing, because later faults may hit its node.
func (f *trial) retire() {
	if f.remove != nil {
		f.remove(f)
	}
	if f.first == "" {
		f.stopClient()
		f.orch("stack", "stop", f.name)
	}
}

// awaitEnd waits until the webhook has heard that the fault is over, and stops the client.
func (f *trial) awaitEnd() {
	if len(f.own()) > 0 {
		f.await("the webhook hears of the end", func() bool { return slices.ContainsFunc(f.own(), f.isEnding) })
	}
	f.over = time.Now()
	f.stopClient()
}

// checkMessages checks all that the webhooks have got about the fault.
func (f *trial) checkMessages() {
	own, limited := f.own(), f.messages(f.name)
	if f.name == "bad-release" {
		assert.True(f.T, slices.ContainsFunc(limited, isRegression), "no webhook has heard of the warning")
	}
	if f.first != "" {
		limited = slices.DeleteFunc(limited, isRegression)
	}
	assert.False(f.T, f.isHarmless && f.failures.Load() > 0, "requests have failed")
	switch {
	case f.first == "":
		assert.Empty(f.T, slices.Concat(own, limited), "messages about what was planned")
	case len(own) != 2 || own[0].Type != f.first || !f.isEnding(own[1]) || own[1].at.Before(f.healed):
		f.Errorf("want %s, and its end after %s, but got %q", f.first, f.healed.Format(time.TimeOnly), own)
	case f.first == raised && (own[0].Code != f.code || own[0].Fix == "" || !strings.Contains(own[0].Text, f.cause)):
		f.Errorf("want the code %s, the cause %q and a fix, but got %s", f.code, f.cause, own[0])
	case f.round == ofServices && len(limited) != 2, len(limited) != 0 && len(limited) != 2:
		f.Errorf("the webhook of the stack got %q", limited)
	}
	for _, m := range limited {
		assert.Equal(f.T, f.name, m.Stack, "the webhook of the stack got %s", m)
	}
	if f.also != "" {
		others := slices.DeleteFunc(f.messages(defaultHook), func(m message) bool { return m.Type != f.also })
		assert.Len(f.T, others, 1, f.also)
	}
}

// timeTable returns the measurements. `make bench-cluster` prints the lines that begin with a bar.
func timeTable(all []*trial) string {
	seconds := func(from, to time.Time) string {
		if to.IsZero() {
			return "-"
		}
		return fmt.Sprintf("%.0f s", to.Sub(from).Seconds())
	}
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "| fault\tcode\tdoctor (goal: 30 s)\twebhook (goal: 90 s)\tend after healing\tfailed requests")
	for _, f := range all {
		var first, end message
		if own := f.own(); len(own) > 0 {
			first = own[0]
			if i := slices.IndexFunc(own, f.isEnding); i >= 0 {
				end = own[i]
			}
		}
		fmt.Fprintf(table, "| %s\t%s\t%s\t%s %s\t%s %s\t%d of %d\n", f.name, f.code, seconds(f.injected, f.named),
			seconds(f.injected, first.at), first.Type, seconds(f.healed, end.at), end.Type, f.failures.Load(),
			f.requests.Load())
	}
	_ = table.Flush() // a strings.Builder doesn't fail
	return text.String()
}
