package scale

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/bench/simulated"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/internal/wake"
	"orch/playbooks/eval"
)

// cluster is the processes of one measurement. The first error ends them and its context, after which all methods
// return at once, with meaningless values: close returns the error.
type cluster struct {
	Config
	ctx     context.Context
	fail    context.CancelCauseFunc
	name    string // of its profiles
	dir     string
	engines []*engine
	agents  *process
}

type engine struct {
	*process
	EngineArgs
	url string
}

func (e *engine) api() apiconnect.ClusterServiceClient {
	return apiconnect.NewClusterServiceClient(http.DefaultClient, e.url)
}

// newCluster starts engines, of which the first one leads.
func (cfg Config) newCluster(ctx context.Context, name string, engines int) *cluster {
	c := &cluster{Config: cfg, name: name}
	c.ctx, c.fail = context.WithCancelCause(ctx)
	var err error
	c.dir, err = os.MkdirTemp("", "orch-bench-")
	c.check(err)
	for i := range engines {
		e := &engine{EngineArgs: EngineArgs{Dir: filepath.Join(c.dir, fmt.Sprint("engine-", i))}}
		c.engines = append(c.engines, e)
		// Not at 127.0.0.1, where connections of the agents would take the port while the engine restarts.
		if l, err := net.Listen("tcp", "127.0.0.2:0"); c.check(err) {
			e.Address = l.Addr().String()
			c.check(l.Close())
		}
		if i > 0 && c.ctx.Err() == nil {
			c.check(simulated.Join(c.ctx, c.engines[0].api(), e.Dir, e.Address))
		}
		c.start(e)
	}
	return c
}

// check reports whether there was no error so far.
func (c *cluster) check(err error) bool {
	if err != nil {
		c.fail(err)
	}
	return c.ctx.Err() == nil
}

func (c *cluster) close() error {
	err := context.Cause(c.ctx)
	c.fail(nil)
	c.agents.kill()
	for _, e := range c.engines {
		e.kill()
	}
	os.RemoveAll(c.dir)
	return err
}

// call calls a method of Child.
func call[T any](c *cluster, p *process, method string, arg any) (result T) {
	if c.ctx.Err() == nil {
		c.check(p.client.Call("Child."+method, arg, &result))
	}
	return result
}

func (c *cluster) process() *process {
	p, err := startProcess(c.ctx)
	c.check(err)
	return p
}

// start starts an engine, and returns how long it took to lead or follow.
func (c *cluster) start(e *engine) time.Duration {
	began := time.Now()
	e.process = c.process()
	e.url = call[string](c, e.process, "Engine", e.EngineArgs)
	return time.Since(began)
}

// join starts the agents, and waits until all are connected.
func (c *cluster) join() {
	args := AgentsArgs{URL: c.engines[0].url, Nodes: c.Nodes}
	for _, e := range c.engines {
		args.Engines = append(args.Engines, e.Address)
	}
	c.agents = c.process()
	call[bool](c, c.agents, "Agents", args)
	c.awaitSessions()
}

// awaitSessions waits until all agents have got the endpoint table since seen was reset.
func (c *cluster) awaitSessions() { c.await(func() bool { return c.seen(false).Synced >= c.Nodes }) }

func (c *cluster) seen(reset bool) simulated.Seen {
	return call[simulated.Seen](c, c.agents, "Seen", reset)
}

func (c *cluster) await(done func() bool) {
	for !done() && wake.Sleep(c.ctx, 50*time.Millisecond) {
	}
}

// apply makes a release, and returns its stack. Like the CLI, it retries while the leader changes.
func (c *cluster) apply(e *engine, request *api.ApplyRequest) (stack string) {
	c.await(func() bool {
		r, err := clients.Call(c.ctx, e.api().Apply, request)
		if connect.CodeOf(err) == connect.CodeUnavailable {
			fmt.Fprintf(os.Stderr, "bench: %s: %v; retrying\n", c.name, err)
		} else if c.check(err) {
			stack = r.Stack
		}
		return stack != ""
	})
	return stack
}

// awaitRelease waits until the newest release of a stack has succeeded.
func (c *cluster) awaitRelease(e *engine, stack string) {
	c.await(func() bool { return call[bool](c, e.process, "Released", stack) })
}

func (c *cluster) deploy(e *engine, request *api.ApplyRequest) {
	c.awaitRelease(e, c.apply(e, request))
}

// playbook returns the request that deploys a playbook with its parameter v.
func (c *cluster) playbook(text string, v int) *api.ApplyRequest {
	request, file := &api.ApplyRequest{ParamsJson: fmt.Sprintf(`{"v": "%d"}`, v)}, filepath.Join(c.dir, "bench.star")
	c.check(os.WriteFile(file, []byte(text), 0o600))
	if r, err := eval.Eval(c.ctx, eval.Options{Path: file}); c.check(err) {
		request.Bundle = r.Bundle
	}
	return request
}

// cost returns the time that do takes, and the CPU time of an engine meanwhile.
func (c *cluster) cost(e *engine, what string, do func()) (took, cpu time.Duration) {
	before, began := call[time.Duration](c, e.process, "CPU", c.profile(what)), time.Now()
	do()
	took = time.Since(began)
	cpu = call[time.Duration](c, e.process, "CPU", "") - before
	fmt.Fprintf(os.Stderr, "bench: %s: %s took %s, and %s of CPU time\n", c.name, what, seconds(took), seconds(cpu))
	return took, cpu
}

func (c *cluster) heap(e *engine, what string) float64 {
	return call[float64](c, e.process, "Heap", c.profile(what+"-heap"))
}

// profile returns the file of a profile, or "" if none is wanted.
func (c *cluster) profile(what string) string {
	if c.Profile == "" {
		return ""
	}
	return filepath.Join(c.Profile, c.name+"-"+what+".pprof")
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }
