package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"orch/cmd/internal/testhosts/autoscaled"
)

// scaler measures autoscaling and sleep in a cluster of three hosts.
type scaler struct {
	*orch
	*figures
	cluster        *autoscaled.Cluster
	rounds, cycles int
}

// scaling measures the selected parts, one after the other in the same cluster.
func scaling(ctx context.Context, c Config, rounds int) (f figures, err error) {
	if c.skips(ctx, nil, "scaling", "asleep", "wake", "cycles", "step") {
		return nil, nil
	}
	err = inCluster(ctx, c.Orch, func(o *orch) error {
		s := &scaler{o, &f, autoscaled.Attach(o.Set), rounds, cmp.Or(c.Cycles, 100)}
		for _, part := range []struct {
			name string
			run  func(context.Context) error
		}{{"asleep", s.asleep}, {"wake", s.wakes}, {"cycles", s.sleepCycles}, {"step", s.steps}} {
			if !c.has("scaling", part.name) {
				continue
			}
			fmt.Fprintf(os.Stderr, "bench: %s …\n", part.name)
			if err := part.run(ctx); err != nil {
				return fmt.Errorf("%s: %w", part.name, err)
			}
			if err := s.clear(ctx); err != nil {
				return err
			}
		}
		return nil
	})
	return f, err
}

// scalingPrelude is the start of the playbooks. The hostname of a service is NAME.example.com.
const scalingPrelude = `check = health.http("/health", port = 8888)
db = service("db", image = "` + image1 + `", replicas = autoscale(min = 0, max = 1), health = check,
    mounts = [mount(volume("data"), "/data")], update = rollout(monitor = "1s"))

def web(name, replicas, health = check, **more):
    return service(name, image = "` + image1 + `", replicas = replicas, ports = [8888], health = health,
        routes = [route(name + ".example.com", tls = "off")], update = rollout(monitor = "1s"), **more)
`

func serviceID(name string) string { return "bench/" + name }
func hostname(name string) string  { return name + ".example.com" }

// release deploys the stack "bench" with services that are given as Starlark expressions.
func (s *scaler) release(ctx context.Context, services ...string) error {
	path := filepath.Join(s.Dir, "scaling.star")
	text := fmt.Sprintf("%s\nstack(\"bench\", services = [%s])\n", scalingPrelude, strings.Join(services, ", "))
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		return err
	}
	return s.do(ctx, "run", path)
}

// releaseSleepers deploys n services that sleep after sleepAfter, and returns their names.
func (s *scaler) releaseSleepers(ctx context.Context, n int) (names []string, err error) {
	var services []string
	for i := range n {
		names = append(names, fmt.Sprint("web", i+1))
		services = append(services,
			fmt.Sprintf("web(%q, autoscale(min = 0, max = 1, sleep_after = %q))", names[i], sleepAfter))
	}
	return names, s.release(ctx, services...)
}

// clear removes the stack, and waits until its containers are gone.
func (s *scaler) clear(ctx context.Context) error {
	return errors.Join(s.remove(ctx), s.until(ctx, s.Hosts, "stack removed", count(0)))
}

// addLost adds a line about lost requests, and prints why the first ones were lost.
func (f *figures) addLost(what string, t *autoscaled.Tally) {
	sent, lost, slowest := t.Result()
	for _, err := range lost[:min(len(lost), 20)] {
		fmt.Fprintf(os.Stderr, "bench:   lost: %v\n", err)
	}
	f.add(what, fmt.Sprint(len(lost)), fmt.Sprintf("%d sent; the slowest took %s", sent, short(slowest)), "0")
}
