package scale

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/rpc"
	"os"
	"runtime"
	"runtime/pprof"
	"sync"
	"syscall"
	"time"

	"orch/cmd/bench/simulated"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/internal/child"
	"orch/playbooks/eval"
)

// Each engine has a process of its own, and the agents another one. So they can be measured and killed one by one.

// Kind is the kind of these processes.
const Kind child.Kind = "scale-child"

// ChildMain serves the methods of Child until stdin ends.
func ChildMain([]string) error {
	if err := rpc.Register(&Child{}); err != nil {
		return err
	}
	rpc.ServeConn(pipes{os.Stdin, os.Stdout})
	return nil
}

type pipes struct {
	io.Reader
	io.WriteCloser
}

// process is the parent's side of a Child.
type process struct {
	cmd    *child.Process
	client *rpc.Client
}

func startProcess(ctx context.Context) (*process, error) {
	cmd := child.Command(ctx, Kind, "rpc")
	cmd.Cmd.Dir, cmd.Cmd.Stderr = "", os.Stderr
	in, out, err := cmd.StartWithPipes()
	if err != nil {
		return nil, err
	}
	return &process{cmd, rpc.NewClient(pipes{out, in})}, nil
}

func (p *process) kill() {
	if p != nil {
		p.cmd.Signal(os.Kill)
		_ = p.cmd.Wait()
	}
}

// Child is an engine or the agents. Its methods are those of net/rpc.
type Child struct {
	engine *simulated.Engine
	fleet  *simulated.Fleet
}

// EngineArgs are the data folder of an engine, and where it listens.
type EngineArgs struct{ Dir, Address string }

// Engine starts an engine, and returns the URL of its API once it leads or follows.
func (c *Child) Engine(a EngineArgs, url *string) (err error) {
	ctx, ended := context.Background(), make(chan error, 1)
	if c.engine, err = simulated.NewEngine(ctx, a.Dir, a.Address, evaluator{}, &eval.Worker{}); err != nil {
		return err
	}
	go func() { ended <- c.engine.Run(ctx) }() // ends with the process
	select {
	case err = <-ended:
	case <-c.engine.Ready():
		*url = c.engine.URL()
	}
	return err
}

// Released returns whether the newest release of a stack has succeeded, or an error if it has failed. The API would
// count all tasks for each question.
func (c *Child) Released(stack string, done *bool) error {
	v := c.engine.View()
	r := v.Release(stack, v.Stack(stack).GetRelease())
	*done = r.GetOutcome() != ""
	if *done && r.Outcome != api.OutcomeSucceeded {
		return errors.New(r.Reason)
	}
	return nil
}

// Snapshot writes a snapshot.
func (c *Child) Snapshot(bool, *bool) error { return c.engine.RaftSnapshot() }

// Tasks returns the number of tasks in the state, also those that have ended.
func (c *Child) Tasks(_ bool, n *int) error {
	_, *n = c.engine.View().Size()
	return nil
}

// CPU returns the CPU time that the process has used. It starts a CPU profile in a file, unless that is "".
func (c *Child) CPU(profile string, used *time.Duration) error {
	var u syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	*used = time.Duration(u.Utime.Nano() + u.Stime.Nano())
	pprof.StopCPUProfile()
	if err != nil || profile == "" {
		return err
	}
	f, err := os.Create(profile) // closed with the process
	if err != nil {
		return err
	}
	return pprof.StartCPUProfile(f)
}

// Heap returns the bytes in use after garbage was collected, and writes a profile of them to a file, unless that is "".
func (c *Child) Heap(profile string, used *float64) error {
	runtime.GC()
	runtime.GC() // also what sync.Pool still has
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	*used = float64(m.HeapAlloc)
	if profile == "" {
		return nil
	}
	f, err := os.Create(profile)
	if err != nil {
		return err
	}
	return errors.Join(pprof.WriteHeapProfile(f), f.Close())
}

// AgentsArgs are the URL of an engine's API, the addresses of all engines, and the number of nodes.
type AgentsArgs struct {
	URL     string
	Engines []string
	Nodes   int
}

// Agents starts the agents.
func (c *Child) Agents(a AgentsArgs, _ *bool) (err error) {
	client := apiconnect.NewClusterServiceClient(http.DefaultClient, a.URL)
	c.fleet, err = simulated.Agents(context.Background(), client, a.Engines, a.Nodes, stackName, &sync.WaitGroup{})
	return err
}

// Crash lets n tasks fail.
func (c *Child) Crash(n int, _ *bool) error {
	for range n {
		c.fleet.Crash()
	}
	return nil
}

// Seen returns what the agents have seen since the last reset.
func (c *Child) Seen(reset bool, seen *simulated.Seen) error {
	*seen = c.fleet.Seen(reset)
	return nil
}
