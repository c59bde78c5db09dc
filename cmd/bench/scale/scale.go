// Package scale measures how much CPU time and memory the leading engine takes for many nodes and tasks. Agents are
// simulated in another process, and use the real protocol.
package scale

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"sync"
	"syscall"
	"text/tabwriter"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/bench/simulated"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/spec"
	"orch/engine/wake"
)

// Config is the size of the cluster.
type Config struct {
	Nodes, Tasks int
	Orch         string // the binary, to measure commands
	Ports        bool   // services have a port: all nodes follow the endpoint table
	Profile      string // folder for CPU profiles of the engine; empty: none
	Out          io.Writer
}

// shape is how the tasks are spread over services.
type shape struct {
	services, replicas int
	ports              bool
}

func (s shape) String() string { return fmt.Sprintf("%d x %d", s.services, s.replicas) }

// shapes returns three shapes of n tasks: as few services as possible, as many services as replicas, and ten replicas
// each.
func shapes(n int, ports bool) []shape {
	few, root := (n+spec.MaxTasks-1)/spec.MaxTasks, int(math.Sqrt(float64(n)))
	return []shape{{few, n / few, ports}, {root, n / root, ports}, {n / 10, 10, ports}}
}

// result is what a shape took.
type result struct {
	shape
	took, cpu  time.Duration // until all tasks were ready
	idle       float64       // cores, before there were tasks
	node, task float64       // bytes of heap for each
	ps         time.Duration // of `orch ps`, the whole command
}

// Run measures each shape on a new engine, and prints a table.
func Run(ctx context.Context, c Config) error {
	w := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "SERVICES x REPLICAS\tNODES\tREADY AFTER\tCPU TIME\tTASKS PER CPU SECOND\tRATIO\tIDLE CORES\t"+
		"MEMORY A NODE\tMEMORY A TASK\tORCH PS\n")
	var first float64
	for _, s := range shapes(c.Tasks, c.Ports) {
		fmt.Fprintf(os.Stderr, "bench: %s replicas on %d nodes …\n", s, c.Nodes)
		r, err := c.measure(ctx, s)
		if err != nil {
			return fmt.Errorf("%s replicas: %w", s, err)
		}
		fmt.Fprintf(os.Stderr, "bench: ready after %.0f s\n", r.took.Seconds())
		ps := "-"
		if r.ps > 0 {
			ps = fmt.Sprintf("%d ms", r.ps.Milliseconds())
		}
		speed := float64(s.services*s.replicas) / r.cpu.Seconds()
		if first == 0 {
			first = speed
		}
		fmt.Fprintf(w, "%s\t%d\t%.1f s\t%.1f s\t%.0f\t%.2f\t%.3f\t%.0f KB\t%.1f KB\t%s\n",
			s, c.Nodes, r.took.Seconds(), r.cpu.Seconds(), speed, speed/first, r.idle, r.node/1000, r.task/1000, ps)
	}
	return w.Flush()
}

func (c Config) measure(ctx context.Context, s shape) (*result, error) {
	dir, err := os.MkdirTemp("", "orch-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	e, err := simulated.NewEngine(ctx, dir, s, nil)
	if err != nil {
		return nil, err
	}
	defer e.Close()
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel()
	work.Go(func() { _ = e.Run(ctx) })
	<-e.Ready()
	r := &result{shape: s}
	empty := heap()
	stop, err := agents(e, c.Nodes)
	if err != nil {
		return nil, err
	}
	defer stop()
	client := e.Client()
	err = poll(ctx, func() (bool, error) {
		up, err := nodesUp(ctx, client)
		return up == c.Nodes, err
	})
	if err != nil {
		return nil, err
	}
	wake.Sleep(ctx, settle)
	joined := heap()
	r.node = (joined - empty) / float64(c.Nodes)
	profiled, err := c.profile("idle")
	if err != nil {
		return nil, err
	}
	idle := cpu()
	wake.Sleep(ctx, settle)
	r.idle = (cpu() - idle).Seconds() / settle.Seconds()
	profiled()
	if profiled, err = c.profile(fmt.Sprintf("%dx%d", s.services, s.replicas)); err != nil {
		return nil, err
	}
	defer profiled()
	began, busy := time.Now(), cpu()
	bundle := &api.Bundle{Root: "scale.star", Hash: "scale"}
	if _, err := client.Apply(ctx, connect.NewRequest(&api.ApplyRequest{Bundle: bundle})); err != nil {
		return nil, err
	}
	err = poll(ctx, func() (bool, error) {
		release := e.View().Release("scale", 1) // the API would count all tasks for each question
		if release.Outcome != "" && release.Outcome != api.OutcomeSucceeded {
			return false, errors.New(release.Reason)
		}
		return release.Outcome != "", nil
	})
	r.took, r.cpu = time.Since(began), cpu()-busy
	r.task = (heap() - joined) / float64(s.services*s.replicas)
	if err == nil {
		err = operator(ctx, client, filepath.Join(dir, "config"))
	}
	if err == nil && c.Tasks <= mostListed {
		r.ps, err = c.command(ctx, "ps")
	}
	return r, err
}

// profile starts a CPU profile, if there is a folder for it.
func (c Config) profile(name string) (stop func(), err error) {
	if c.Profile == "" {
		return func() {}, nil
	}
	f, err := os.Create(filepath.Join(c.Profile, name+".pprof"))
	if err != nil {
		return nil, err
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() {
		pprof.StopCPUProfile()
		_ = f.Close() // pprof reports a file that is cut
	}, nil
}

// mostListed is the number of tasks up to which `orch ps` is measured.
const mostListed = 100_000

// settle is how long the engine idles before and while its idle CPU time is measured.
const settle = 5 * time.Second

// poll asks until done, so rarely that the questions take a twentieth of the time.
func poll(ctx context.Context, done func() (bool, error)) error {
	for {
		began := time.Now()
		ok, err := done()
		if ok || err != nil {
			return err
		}
		if !wake.Sleep(ctx, max(20*time.Millisecond, 20*time.Since(began))) {
			return errors.New("interrupted")
		}
	}
}

func nodesUp(ctx context.Context, client apiconnect.ClusterServiceClient) (up int, err error) {
	r, err := client.ListNodes(ctx, connect.NewRequest(&api.ListNodesRequest{}))
	if err != nil {
		return 0, err
	}
	for _, n := range r.Msg.Nodes {
		if n.Status == api.NodeUp {
			up++
		}
	}
	return up, nil
}

// cpu returns the CPU time that this process has used.
func cpu() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err) // the arguments are right
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// heap returns the bytes in use after garbage was collected.
func heap() float64 {
	runtime.GC()
	runtime.GC() // also what sync.Pool still has
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// Evaluate implements clusterapi.Evaluator: evaluation isn't part of what is measured.
func (s shape) Evaluate(context.Context, *api.Bundle, string) (*api.StackSpec, []string, error) {
	st := &api.StackSpec{Name: "scale"}
	for i := range s.services {
		svc := &api.ServiceSpec{
			Name: fmt.Sprintf("web%d", i), Mode: api.ModeReplicated, Replicas: int32(s.replicas),
			Task: &api.TaskSpec{Runtime: api.RuntimeProcess, Command: []string{"true"}},
		}
		if s.ports {
			svc.Ports = []*api.PortSpec{{Target: 80, Protocol: api.ProtocolHTTP}}
		}
		st.Services = append(st.Services, svc)
	}
	return st, nil, nil
}
