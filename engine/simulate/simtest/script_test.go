package simtest_test

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
	"orch/engine/schedule"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/playbooks/eval"
)

// TestTranscripts runs testdata/*.txt. Run it with -rewrite after an intended change, and read the
// diff.
func TestTranscripts(t *testing.T) {
	transcripts(t, "testdata", &eval.Strategies{}, false)
}

// TestTranscriptsWithTheTwin checks that the Go version of rolling has the same results.
func TestTranscriptsWithTheTwin(t *testing.T) {
	transcripts(t, "testdata", simtest.Rolling{}, false)
}

func transcripts(t *testing.T, root string, strategy rollout.Strategy, changesLeaders bool) {
	datadriven.Walk(t, root, func(t *testing.T, path string) {
		if text, err := os.ReadFile(path); err != nil {
			t.Fatal(err)
		} else if _, twin := strategy.(simtest.Rolling); twin && strings.Contains(string(text), "strategy=") {
			return // only rolling exists in Go
		}
		s := &session{World: simtest.New(), asked: map[string]*api.Sample{}}
		s.Strategy, s.Prober = strategy, s
		if *logsDir != "" {
			defer recordCommands(s.World).save(t)
		}
		s.Committed = func(v state.View, deltas []state.Delta) error {
			if s.oracle != nil {
				s.oracle.Committed(deltas, func(*api.Volume) bool { return s.asking })
			}
			for _, d := range deltas {
				s.describeScale(d)
				s.describeRefresh(d)
				if text := s.Describe(d); text != "" {
					s.out.WriteString(text + "\n")
				}
			}
			if err := Bounds(v, deltas); err != nil {
				return err
			}
			if err := s.invariants(v); err != nil || !changesLeaders {
				return err
			}
			return s.KillLeader()
		}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.out.Reset()
			if err := s.run(t, d); err != nil {
				fmt.Fprintf(&s.out, "error: %v\n", err)
			} else if err := Honest(s.World); err != nil {
				t.Errorf("%s: %v", d.Pos, err)
			}
			if s.oracle != nil {
				if s.oracle.CheckAtRest(); s.oracle.Mistake != nil {
					t.Fatalf("%s: %v", d.Pos, s.oracle.Mistake)
				}
			}
			return s.text()
		})
	})
}

const stack = "app"

type session struct {
	*simulate.World
	oracle *simtest.Oracle // may be nil
	asking bool            // the entries are the answer to an operator's command about copies
	probes []string
	// followed is how far nodes that lag have come.
	followed state.NodeProgress
	lags     bool
	bundle   *api.Bundle
	asked    map[string]*api.Sample
	spec     *api.StackSpec
	others   map[string]*api.StackSpec // other stacks, by name
	images   []string                  // the names that stand for digests
	out      strings.Builder
}

var own = regexp.MustCompile(`\bapp/`)

// text returns the output, without the stack's name in ids.
func (s *session) text() string { return s.nameImages(own.ReplaceAllString(s.out.String(), "")) }

// invariants checks what has to hold after every entry.
func (s *session) invariants(v state.View) error {
	for _, svc := range v.Services() {
		want := map[string]int{}
		for _, t := range v.TasksOf(svc.Id) {
			if state.Live(t) && !t.Hold && !t.Unreachable {
				want[t.SlotId]++
			}
		}
		for slot, n := range want {
			most := 2 // start-first
			if svc.Spec.Update.GetOrder() == "stop-first" && svc.Spec.Rollback.GetOrder() != "start-first" ||
				svc.Spec.Mode == "job" {
				most = 1
			}
			if n > most {
				return fmt.Errorf("slot %s has %d tasks", slot, n)
			}
		}
	}
	return nil
}

func (s *session) run(t *testing.T, d *datadriven.TestData) error {
	arg := func(i int) string {
		if i >= len(d.CmdArgs) {
			t.Fatalf("%s: %s wants more arguments", d.Pos, d.Cmd)
		}
		return d.CmdArgs[i].Key
	}
	id := func(i int) string { return spec.ServiceID(stack, arg(i)) }
	switch d.Cmd {
	case "show":
		s.out.WriteString(s.Show())
		return nil
	case "routes":
		s.routes()
		return nil
	case "certify": // HOST
		c := &api.Certify{Certificate: &api.Certificate{Name: arg(0), Chain: [][]byte{{1}}}}
		if _, err := s.Propose(&api.Command{Kind: &api.Command_Certify{Certify: c}}); err != nil {
			return err
		}
	case "node-up":
		n := &api.Node{Id: arg(0), Labels: map[string]string{}}
		facts(t, n, d.CmdArgs[1:])
		if err := s.NodeUp(n); err != nil {
			return err
		}
	case "node-down":
		if err := s.NodeDown(arg(0)); err != nil {
			return err
		}
	case "node-remove":
		if err := s.NodeRemove(arg(0)); err != nil {
			return err
		}
	case "abandon-volumes":
		if err := s.Abandon(arg(0)); err != nil {
			return err
		}
	case "node-set":
		set := &api.SetNode{Labels: map[string]string{}}
		for _, a := range d.CmdArgs[1:] {
			switch v := strings.Join(a.Vals, ""); a.Key {
			case "availability":
				set.Availability = v
			case "stop":
				set.DrainStops = true
			case "role":
				set.Role = v
			default:
				set.Labels[a.Key] = v
			}
		}
		if err := s.NodeSet(arg(0), set); err != nil {
			return err
		}
	case "rebalance":
		_, skipped := schedule.Rebalance(s.State.View(), "", s.Now)
		for _, id := range slices.Sorted(maps.Keys(skipped)) {
			fmt.Fprintf(&s.out, "> skipped %s: %s\n", id, skipped[id])
		}
		moves, err := s.Rebalance()
		if err != nil {
			return err
		}
		for _, m := range moves {
			fmt.Fprintf(&s.out, "> %s from %s to %s: %s\n", m.TaskId, m.From, m.To, phrase.Reason(m))
		}
	case "running":
		s.out.WriteString(s.ShowRunning())
		return nil
	case "apply", "update":
		if err := s.apply(t, d); err != nil {
			return err
		}
	case "release":
		number, _ := strconv.Atoi(arg(0))
		r := s.State.View().Release(stack, uint64(number))
		if r == nil {
			return fmt.Errorf("no release %d", number)
		}
		s.spec = r.Spec
		if _, err := s.Apply(s.spec, "rollback"); err != nil {
			return err
		}
	case "rollback": // [RELEASE | SERVICE] [pace=PACE]
		if err := s.rollBack(t, d); err != nil {
			return err
		}
	case "promote-full":
		full := &api.SignalRollout{ServiceId: id(0), Signal: api.SignalPromote, By: "ann", Full: true}
		if _, err := s.Propose(&api.Command{Kind: &api.Command_SignalRollout{SignalRollout: full}}); err != nil {
			return err
		}
	case "quietly": // any other command, without its output
		rest := *d
		rest.Cmd, rest.CmdArgs = arg(0), d.CmdArgs[1:]
		defer s.out.Reset()
		return s.run(t, &rest)
	case "rollback-data": // [RELEASE]
		var release uint64
		if len(d.CmdArgs) > 0 {
			release = uint64(number(t, arg(0)))
		}
		back, err := rollBackData(s.World, release)
		if err != nil {
			return err
		}
		s.spec = back
	case "releases":
		for _, r := range s.State.View().Releases(stack) {
			fmt.Fprintf(&s.out, "%d %s\n",
				r.Number, strings.TrimSuffix(cmp.Or(r.Outcome, "under way")+": "+phrase.Reason(r), ": "))
		}
		return nil
	case "tasks":
		for _, t := range s.State.View().Tasks() {
			if strings.HasPrefix(t.Id, id(0)) {
				fmt.Fprintf(&s.out, "%s %s\n", t.Id, api.StateName(t.Status.State))
			}
		}
		return nil
	case "secrets":
		s.listSecrets()
		return nil
	case "stop", "start", "remove": // "app", or the stack that is named
		name := stack
		if len(d.CmdArgs) > 0 {
			name = arg(0)
		}
		if err := s.SetStack(name, d.Cmd); err != nil {
			return err
		}
	case "bundle": // a module of strategies: s.star
		s.bundle = &api.Bundle{Root: "s.star", Files: []*api.BundleFile{{Path: "s.star", Content: []byte(d.Input)}}}
		s.bundle.Hash = eval.BundleHash(s.bundle)
		return nil
	case "probes": // their results in turn, the last one repeated
		s.probes = nil
		for _, a := range d.CmdArgs {
			s.probes = append(s.probes, a.Key)
		}
		return nil
	case "jobs-end":
		s.JobsEnd = arg(0) == "on"
		return nil
	case "rollout":
		s.out.WriteString(s.journal(id(0)))
		return nil
	case "pause", "resume", "abort", "retry", "promote":
		if err := s.Signal(id(0), d.Cmd); err != nil {
			return err
		}
	case "job-run": // JOB [COMMAND...]
		start := &api.StartRun{ServiceId: id(0), By: "ann"}
		for _, a := range d.CmdArgs[1:] {
			start.Command = append(start.Command, a.Key)
		}
		if _, err := s.Propose(&api.Command{Kind: &api.Command_StartRun{StartRun: start}}); err != nil {
			return err
		}
	case "job-cancel":
		cancel := &api.CancelRun{ServiceId: id(0), By: "ann"}
		if _, err := s.Propose(&api.Command{Kind: &api.Command_CancelRun{CancelRun: cancel}}); err != nil {
			return err
		}
	case "job-history":
		s.out.WriteString(s.history(id(0)))
		return nil
	case "lag": // nodes stop applying the endpoint table, until "off"
		if s.Followed == nil {
			s.followed = state.NodeProgress{InFlight: map[string]uint32{}}
			s.Followed = func() state.NodeProgress {
				f := s.followed
				if !s.lags {
					f.Applied = s.State.View().Index()
				}
				return f
			}
		}
		s.followed.Applied, s.lags = s.State.View().Index(), arg(0) == "on"
	case "in-flight": // web.1#1=3
		for _, a := range d.CmdArgs {
			n, err := strconv.Atoi(a.Vals[0])
			if err != nil {
				return err
			}
			s.followed.InFlight[stack+"/"+a.Key] = uint32(n)
		}
	case "hold":
		before := "running"
		d.MaybeScanArgs(t, "before", &before)
		s.Hold(id(0), api.TaskState(api.TaskState_value["TASK_STATE_"+strings.ToUpper(before)]))
		return nil
	case "let":
		s.World.EndHold(id(0))
	case "break":
		message, after, n := "exited with code 1", "-1s", -1
		d.MaybeScanArgs(t, "message", &message)
		d.MaybeScanArgs(t, "after", &after)
		d.MaybeScanArgs(t, "n", &n)
		s.Break(arg(0), message, duration(t, after), n)
	case "host-fault": // NODE message=...; without a message it ends
		message := ""
		d.MaybeScanArgs(t, "message", &message)
		s.HostFault(arg(0), message)
	case "docker", "unreported":
		if err := s.outage(d.Cmd, d.CmdArgs); err != nil {
			return err
		}
	case "mend":
		s.Mend(arg(0))
	case "fail", "complete":
		message := ""
		if d.Cmd == "fail" {
			message = "exited with code 1"
			d.MaybeScanArgs(t, "message", &message)
		}
		for i := range d.CmdArgs {
			if arg(i) != "message" && !s.EndTask(s.newest(id(i)), message) {
				return fmt.Errorf("%s isn't running", id(i))
			}
		}
	case "ready", "unready":
		if !s.SetReady(s.newest(id(0)), d.Cmd == "ready") {
			return fmt.Errorf("%s isn't running", id(0))
		}
	case "role": // SERVICE ROLE [SLOT...]
		var slots []string
		for i := 2; i < len(d.CmdArgs); i++ {
			slots = append(slots, id(i))
		}
		s.SetRole(id(0), arg(1), slots...)
	case "elect": // SERVICE ROLE
		s.ElectRole(id(0), arg(1))
	case "kill-leader":
		if err := s.KillLeader(); err != nil {
			return err
		}
	case "tick":
		if err := s.Advance(duration(t, arg(0))); err != nil {
			return err
		}
		return nil
	case "settle":
	default:
		if err := s.scaleCommand(t, d, arg); err != nil {
			return err
		}
	}
	return s.Settle()
}

// Probe implements rollout.Prober.
func (s *session) Probe(key string, ask rollout.ProbeOf) *api.Sample {
	if s.asked[key] == nil && len(s.probes) > 0 {
		s.asked[key] = &api.Sample{Ok: s.probes[0] == "good", Reason: s.probes[0]}
		if len(s.probes) > 1 {
			s.probes = s.probes[1:]
		}
	}
	return s.asked[key]
}

// history returns a job's status and its ended runs, newest first, as text.
func (s *session) history(id string) string {
	v := s.State.View()
	job := status.Job(v, v.Service(id), s.Now)
	var out strings.Builder
	out.WriteString("next: -")
	if job.NextAt != nil {
		out.Reset()
		out.WriteString("next: " + job.NextAt.AsTime().Format("Jan 2 15:04"))
	}
	if job.Reason != "" {
		out.WriteString("; " + job.Reason)
	}
	out.WriteString("\n")
	for _, r := range slices.Backward(v.Service(id).EndedRuns) {
		by := strings.TrimSpace(r.Trigger + " " + r.By)
		fmt.Fprintf(&out, "%d by %s: %s, attempts %d", r.Number, by, r.Outcome, r.Attempts)
		if phrase.Reason(r) != "" {
			out.WriteString(": " + phrase.Reason(r))
		}
		if r.Skipped > 0 {
			fmt.Fprintf(&out, "; skipped %d", r.Skipped)
		}
		out.WriteString("\n")
	}
	return out.String()
}

// journal returns a service's newest rollout as text.
func (s *session) journal(id string) string {
	v := s.State.View()
	r := v.Rollout(v.Service(id).RolloutId)
	var out strings.Builder
	for _, op := range r.Journal {
		fmt.Fprintf(&out, "%d %s", op.Seq, rollout.Text(op))
		if op.EndedAt == nil {
			out.WriteString(" ...")
		} else if phrase.Reason(op) != "" {
			fmt.Fprintf(&out, ": %s", phrase.Reason(op))
		}
		out.WriteString("\n")
	}
	what, since, until := rollout.Waits(v, r, s.Now)
	if what != "" {
		fmt.Fprintf(&out, "%s, since %s", what, since.AsTime().Format("15:04:05"))
		if until != nil {
			fmt.Fprintf(&out, ", until %s", until.AsTime().Format("Jan 2 15:04:05"))
		}
		out.WriteString("\n")
	} else {
		fmt.Fprintf(&out, "%s: %s\n", r.Outcome, phrase.Reason(r))
	}
	return out.String()
}

// newest returns the id of a slot's newest live task; the id of a task is returned as it is.
func (s *session) newest(id string) string {
	if strings.Contains(id, "#") {
		return id
	}
	best := &api.Task{}
	svc, _, _ := strings.Cut(id, ".")
	for _, t := range s.State.View().TasksOf(svc) {
		if t.SlotId == id && state.Live(t) && t.Attempt > best.Attempt {
			best = t
		}
	}
	return best.Id
}

func facts(t *testing.T, n *api.Node, args []datadriven.CmdArg) {
	n.Facts = &api.NodeFacts{CpusMilli: 8000, Memory: 16 << 30}
	for _, a := range args {
		v := strings.Join(a.Vals, "")
		switch a.Key {
		case "cpus":
			n.Facts.CpusMilli = int64(number(t, v) * 1000)
		case "gpus":
			n.Facts.Gpus = proto.Uint32(uint32(number(t, v)))
		case "memory":
			n.Facts.Memory = int64(number(t, v)) << 20
		case "availability":
			n.Availability = v
		case "os":
			n.Facts.Os = v
		case "arch":
			n.Facts.Arch = v
		case "volumes": // those that orch didn't create
			docker := &api.RuntimeFacts{Name: api.RuntimeDocker, ListsVolumes: true, Volumes: a.Vals}
			n.Facts.Runtimes = []*api.RuntimeFacts{docker}
		case "runtimes":
			n.Facts.Runtimes = []*api.RuntimeFacts{}
			for _, r := range a.Vals {
				name, why, _ := strings.Cut(r, ":")
				n.Facts.Runtimes = append(n.Facts.Runtimes, &api.RuntimeFacts{Name: name, Error: why})
			}
		default:
			n.Labels[a.Key] = v
		}
	}
}

func number(t *testing.T, s string) float64 {
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func duration(t *testing.T, s string) time.Duration {
	d, err := time.ParseDuration(s)
	if err != nil {
		t.Fatal(err)
	}
	return d
}
