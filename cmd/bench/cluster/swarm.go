package cluster

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/testhosts"
	"orch/internal/wake"
)

// swarm is Docker Swarm with three managers. Like orch's, its service is on a network
// of its own. It has no published ports and no virtual address, which need IPVS.
type swarm struct {
	*world
	deployed bool
}

func (s *swarm) form(ctx context.Context) error {
	first := s.Hosts[0]
	if _, err := first.RunDocker(ctx, "swarm", "init", "--advertise-addr", first.Addr); err != nil {
		return err
	}
	token, err := first.RunDocker(ctx, "swarm", "join-token", "-q", "manager")
	if err != nil {
		return err
	}
	for _, h := range s.Hosts[1:] {
		_, err := h.RunDocker(ctx, "swarm", "join", "--token", token, "--advertise-addr", h.Addr, first.Addr+":2377")
		if err != nil {
			return err
		}
	}
	if _, err := first.RunDocker(ctx, "network", "create", "--driver", "overlay", "bench"); err != nil {
		return err
	}
	return s.whole(ctx)
}

func (s *swarm) end(ctx context.Context) error {
	var all errgroup.Group
	for _, h := range s.Hosts {
		all.Go(func() error { _, err := h.RunDocker(ctx, "swarm", "leave", "--force"); return err })
	}
	if err := all.Wait(); err != nil {
		return err
	}
	return removeAll(ctx, s.world)
}

// Values of a node in Docker's API.
const (
	swarmReady     = "ready"
	swarmReachable = "reachable"
)

// whole asks each manager in turn. One without a leader returns an error.
func (s *swarm) whole(ctx context.Context) error {
	return poll(ctx, time.Minute, 100*time.Millisecond, func(ctx context.Context) (bool, error) {
		for _, h := range s.Hosts {
			ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
			nodes, err := s.nodes(ctx, h)
			cancel()
			if err != nil {
				return false, err
			}
			for _, n := range nodes {
				state, reachability := n.Status.State, n.ManagerStatus.Reachability
				if state != swarmReady || reachability != swarmReachable {
					return false, fmt.Errorf("%s is %s and %s", n.Description.Hostname, state, reachability)
				}
			}
			if len(nodes) != len(s.Hosts) {
				return false, fmt.Errorf("%d nodes", len(nodes))
			}
		}
		return true, nil
	})
}

type swarmNode struct {
	Description   struct{ Hostname string }
	Status        struct{ State string }
	ManagerStatus struct {
		Leader       bool
		Reachability string
	}
}

func (s *swarm) nodes(ctx context.Context, h *testhosts.Host) (all []swarmNode, err error) {
	return all, s.ask(ctx, h, http.MethodGet, "/nodes", nil, &all)
}

func (s *swarm) leader(ctx context.Context) (int, error) {
	nodes, err := s.nodes(ctx, s.Hosts[0])
	if err != nil {
		return 0, err
	}
	for _, n := range nodes {
		for i, h := range s.Hosts {
			if n.ManagerStatus.Leader && n.Description.Hostname == h.Name {
				return i, nil
			}
		}
	}
	return 0, fmt.Errorf("none of %v leads", nodes)
}

// swarmUpdates has the options that correspond to orch's playbook.
const swarmUpdates = "--update-parallelism 2 --update-monitor 100ms --update-delay 0s " +
	"--update-order start-first --update-failure-action rollback " +
	"--rollback-parallelism 2 --rollback-monitor 100ms --rollback-order start-first --no-resolve-image --detach"

func (s *swarm) deploy(ctx context.Context, image string) error {
	command := "service update " + swarmUpdates + " --image " + image + " web"
	if !s.deployed {
		command = "service create " + swarmUpdates +
			" --name web --network bench --replicas 12 --endpoint-mode dnsrr --restart-delay 0s " + image
	}
	s.deployed = true
	_, err := s.Hosts[0].RunDocker(ctx, strings.Fields(command)...)
	return err
}

func (s *swarm) fail(ctx context.Context, image string) error {
	command := "service update " + swarmUpdates + " --update-monitor 5s --image " + image + " web"
	if _, err := s.Hosts[0].RunDocker(ctx, strings.Fields(command)...); err != nil {
		return err
	}
	for {
		var is struct {
			UpdateStatus struct{ State, Message string }
		}
		if err := s.ask(ctx, s.Hosts[0], http.MethodGet, "/services/web", nil, &is); err != nil {
			return err
		}
		switch is.UpdateStatus.State {
		case "rollback_completed":
			return nil
		case "paused", "rollback_paused":
			return fmt.Errorf("it is %s: %s", is.UpdateStatus.State, is.UpdateStatus.Message)
		}
		if !wake.Sleep(ctx, 20*time.Millisecond) {
			return ctx.Err()
		}
	}
}

func (s *swarm) remove(ctx context.Context) error {
	if !s.deployed {
		return nil
	}
	s.deployed = false
	_, err := s.Hosts[0].RunDocker(ctx, "service", "rm", "web")
	return err
}

// write creates a config with a direct request, which is the cheapest write.
func (s *swarm) write(ctx context.Context, h *testhosts.Host, name string) error {
	return s.ask(ctx, h, http.MethodPost, "/configs/create", map[string]any{"Name": name, "Data": "eA=="}, nil)
}

func (s *swarm) drain(ctx context.Context, h *testhosts.Host) error {
	_, err := s.Hosts[0].RunDocker(ctx, "node", "update", "--availability", "drain", h.Name)
	return err
}

func (s *swarm) activate(ctx context.Context, h *testhosts.Host) error {
	_, err := s.Hosts[0].RunDocker(ctx, "node", "update", "--availability", "active", h.Name)
	return err
}

func (s *swarm) processes() []string { return []string{"dockerd"} }
