package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/testhosts"
)

// orch is a cluster of three engines, controlled by the CLI.
type orch struct {
	*world
	binary   string
	playbook string
}

// newOrch copies the binary to the folder that all hosts share.
func newOrch(w *world, binary string) (*orch, error) {
	o := &orch{world: w, binary: filepath.Join(w.Dir, "orch"), playbook: filepath.Join(w.Dir, "web.star")}
	program, err := os.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	return o, errors.Join(os.WriteFile(o.binary, program, 0o755), os.WriteFile(o.playbook, []byte(playbook), 0o644))
}

const playbook = `stack("bench", services = [service(
    "web", image = param("image"), replicas = 12, stop_grace = "1s", drain = "0s",
    update = rollout(parallelism = 2, order = "start-first", monitor = param("monitor", default = "100ms")),
)])
`

// run runs orch on a host.
func (o *orch) run(ctx context.Context, h *testhosts.Host, stdin string, args ...string) (string, error) {
	cmd := h.Orch(ctx, o.binary, args...)
	cmd.Stdin = strings.NewReader(stdin)
	return testhosts.Output(cmd)
}

// do runs orch on the first host.
func (o *orch) do(ctx context.Context, args ...string) error {
	_, err := o.run(ctx, o.Hosts[0], "", args...)
	return err
}

// task is a task in the output of `orch ps`.
type task struct {
	Attempt int `json:",string"`
	Status  struct {
		Ready      bool
		RuntimeID  string    `json:"runtime_id"`
		ReadySince time.Time `json:"ready_since"`
	}
}

// ps returns the tasks of a stack.
func (o *orch) ps(ctx context.Context, stack string) (all []task, err error) {
	out, err := o.run(ctx, o.Hosts[0], "", "ps", stack, "-o", "json")
	if err == nil {
		err = json.Unmarshal([]byte(out), &all)
	}
	return all, err
}

func (o *orch) form(ctx context.Context) error {
	first := o.Hosts[0]
	if _, err := o.run(ctx, first, "", "cluster", "init", "--advertise", first.Addr+":4747"); err != nil {
		return err
	}
	token, err := o.run(ctx, first, "", "cluster", "token", "-q", "engine")
	if err != nil {
		return err
	}
	for _, h := range o.Hosts[1:] {
		_, err := o.run(ctx, h, "", "join", "--token", token, "--advertise", h.Addr+":4747", first.Addr+":4747")
		if err != nil {
			return err
		}
	}
	return o.whole(ctx)
}

// saveLogs copies the daemons' logs and the cluster's events to the folder $BENCH_LOGS, if that is set.
func (o *orch) saveLogs(ctx context.Context) {
	dir := os.Getenv("BENCH_LOGS")
	if dir == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if events, err := o.run(ctx, o.Hosts[0], "", "events"); err == nil {
		_ = os.WriteFile(filepath.Join(dir, "events.log"), []byte(events), 0o644)
	}
	for _, h := range o.Hosts {
		if log, err := os.ReadFile(h.Path("/var/lib/orch/engine.log")); err == nil {
			_ = os.WriteFile(filepath.Join(dir, h.Name+".log"), log, 0o644)
		}
	}
}

func (o *orch) end(ctx context.Context) error {
	o.saveLogs(ctx)
	var all errgroup.Group
	for _, h := range o.Hosts {
		all.Go(func() error { return h.KillAll("orch") })
	}
	return errors.Join(all.Wait(), removeAll(ctx, o.world))
}

// asker returns a testhosts.Ask whose commands end with ctx, or when the cluster doesn't answer them soon.
func (o *orch) asker(ctx context.Context) testhosts.Ask {
	return func(h *testhosts.Host, to any, args ...string) error {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		out, err := o.run(ctx, h, "", append(args, "-o", "json")...)
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(out), to)
	}
}

func (o *orch) whole(ctx context.Context) error {
	return poll(ctx, time.Minute, 100*time.Millisecond, func(ctx context.Context) (bool, error) {
		err := o.CheckWhole(o.asker(ctx), o.Hosts[0])
		return err == nil, err
	})
}

func (o *orch) leader(ctx context.Context) (int, error) { return o.Leader(o.asker(ctx)) }

func (o *orch) deploy(ctx context.Context, image string) error {
	return o.do(ctx, "run", o.playbook, "--set", "image="+image)
}

func (o *orch) fail(ctx context.Context, image string) error {
	err := o.do(ctx, "run", o.playbook, "--set", "image="+image, "--set", "monitor=5s")
	if err == nil {
		return fmt.Errorf("an image that can't run was deployed")
	}
	if !strings.Contains(err.Error(), "failed") {
		return err
	}
	return ctx.Err()
}

func (o *orch) remove(ctx context.Context) error {
	err := o.do(ctx, "stack", "rm", "bench")
	if err != nil && strings.Contains(err.Error(), `no stack`) {
		return nil // it was not deployed yet
	}
	return err
}

func (o *orch) write(ctx context.Context, h *testhosts.Host, name string) error {
	_, err := o.run(ctx, h, "x", "secret", "create", name, "-")
	return err
}

func (o *orch) drain(ctx context.Context, h *testhosts.Host) error {
	return o.do(ctx, "node", "drain", h.Name)
}

func (o *orch) activate(ctx context.Context, h *testhosts.Host) error {
	return o.do(ctx, "node", "activate", h.Name)
}

func (o *orch) processes() []string { return []string{"orch", "orch-mesh", "orch-proxy"} }

func (o *orch) stop(h *testhosts.Host, signal syscall.Signal) error { return h.Signal(signal, "orch") }

// start restarts the daemon, as systemd would.
func (o *orch) start(ctx context.Context, h *testhosts.Host) error {
	return h.RestartOrch(ctx, o.binary)
}
