package docker_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/network"

	"orch/agent/task"
	"orch/engine/api"
)

// A removed network is created again. A network is not pruned while a container is
// being created for it.
func TestNetworksComeBack(t *testing.T) {
	c, cluster, ref, secrets := daemon(t)
	rt := open(t, cluster, secrets)
	ctx := t.Context()
	made := func(n int) *task.Task {
		slot := fmt.Sprintf("net/app.%d", n)
		return &task.Task{
			ID: slot + "#1", Cluster: cluster, Stack: "net", Service: "app", Slot: slot, Spec: waiting(ref),
			Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "default"}}},
		}
	}
	begin := func(n int) {
		x := made(n)
		if o, err := rt.Start(ctx, x); err != nil || o.Phase != task.Running {
			t.Errorf("task %d: %v, %v", n, o.Phase, err)
		}
		t.Cleanup(func() { _ = rt.Remove(context.Background(), x.ID) })
	}
	begin(1)
	if err := rt.Remove(ctx, made(1).ID); err != nil {
		t.Fatal(err)
	}
	ours := filters.NewArgs(filters.Arg("label", "orch.cluster="+cluster))
	nets, err := c.NetworkList(ctx, network.ListOptions{Filters: ours})
	if err != nil || len(nets) != 1 {
		t.Fatal(nets, err)
	}
	if err := c.NetworkRemove(ctx, nets[0].ID); err != nil {
		t.Fatal(err)
	}
	begin(2)
	if err := rt.Remove(ctx, made(2).ID); err != nil {
		t.Fatal(err)
	}
	var work sync.WaitGroup
	for n := 3; n < 9; n++ {
		work.Go(func() { begin(n) })
		if err := rt.Prune(ctx, nil, true); err != nil {
			t.Error(err)
		}
	}
	work.Wait()
	for n := 3; n < 9; n++ {
		if err := rt.Remove(ctx, made(n).ID); err != nil {
			t.Error(err)
		}
	}
	if err := rt.Prune(ctx, nil, true); err != nil {
		t.Error(err)
	}
}

// waiting describes a container on the default network that runs until it is stopped.
func waiting(image string) *api.TaskSpec {
	return &api.TaskSpec{
		Image: image, Entrypoint: []string{"/prog"}, Command: []string{"wait"},
		Networks: []string{"default"}, Pull: "never",
	}
}

// A stack that is removed and created again may get another subnet: the cached
// network of the earlier one is not used.
func TestANetworkChangesItsSubnet(t *testing.T) {
	_, cluster, ref, secrets := daemon(t)
	rt := open(t, cluster, secrets)
	for n, subnet := range []string{"10.213.16.0/24", "10.213.17.0/24"} {
		x := &task.Task{
			ID: fmt.Sprintf("net/app.1#%d", n), Cluster: cluster, Stack: "net", Service: "app", Slot: "net/app.1",
			Spec: waiting(ref),
			Networks: []*api.TaskNetwork{{
				Spec: &api.NetworkSpec{Name: "default"}, Subnet: subnet, Address: subnet[:len(subnet)-4] + "9",
			}},
		}
		if o, err := rt.Start(t.Context(), x); err != nil || o.Phase != task.Running {
			t.Errorf("in %s: %v, %v", subnet, o.Phase, err)
		}
		if err := rt.Remove(context.Background(), x.ID); err != nil {
			t.Fatal(err)
		}
	}
	if err := rt.Prune(t.Context(), nil, true); err != nil {
		t.Error(err)
	}
}

// While a container that isn't the cluster's is on a stack's network, the network
// outlives the stack: the guest is reported, and the stack's next release uses the
// network again. If the network has to be replaced, the error names the guest.
func TestAGuestKeepsANetwork(t *testing.T) {
	c, cluster, ref, secrets := daemon(t)
	rt := open(t, cluster, secrets)
	ctx := t.Context()
	start := func(n int, subnet string) error {
		x := &task.Task{
			ID: fmt.Sprintf("net/app.1#%d", n), Cluster: cluster, Stack: "net", Service: "app", Slot: "net/app.1",
			Spec: waiting(ref),
			Networks: []*api.TaskNetwork{{
				Spec: &api.NetworkSpec{Name: "default"}, Subnet: subnet + ".0/24", Address: subnet + ".9",
			}},
		}
		_, err := rt.Start(ctx, x)
		return errors.Join(err, rt.Remove(ctx, x.ID))
	}
	if err := start(1, "10.213.18"); err != nil {
		t.Fatal(err)
	}
	ours := filters.NewArgs(filters.Arg("label", "orch.cluster="+cluster))
	nets, err := c.NetworkList(ctx, network.ListOptions{Filters: ours})
	if err != nil || len(nets) != 1 {
		t.Fatal(nets, err)
	}
	admin := cluster + "-admin"
	_, err = c.ContainerCreate(ctx, &container.Config{Image: ref, Entrypoint: []string{"/prog", "wait"}},
		&container.HostConfig{NetworkMode: container.NetworkMode(nets[0].Name)}, nil, nil, admin)
	if err != nil {
		t.Fatal(err)
	}
	gone := func() error {
		return c.ContainerRemove(context.Background(), admin, container.RemoveOptions{Force: true})
	}
	defer gone()
	if err := c.ContainerStart(ctx, admin, container.StartOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := rt.Prune(ctx, nil, true); err != nil {
		t.Errorf("what is in use stays: %v", err)
	}
	guests := rt.Facts(ctx).Guests
	if len(guests) != 1 || guests[0].Network != "net/default" || guests[0].Container != admin {
		t.Errorf("guests: %v", guests)
	}
	if err := start(2, "10.213.18"); err != nil {
		t.Errorf("the next release: %v", err)
	}
	err = start(3, "10.213.19")
	if err == nil || !strings.Contains(err.Error(), "disconnect -f "+nets[0].Name+" "+admin) {
		t.Errorf("a release with another subnet: %v", err)
	}
	if err := gone(); err != nil {
		t.Fatal(err)
	}
	if err := start(4, "10.213.19"); err != nil {
		t.Errorf("the guest is gone: %v", err)
	}
	if err := rt.Prune(ctx, nil, true); err != nil {
		t.Error(err)
	}
}

// Tasks of several stacks share one Docker network, which is named for the stack that declares it, and
// which stays as long as a task of any of them is here.
func TestASharedNetwork(t *testing.T) {
	c, cluster, ref, secrets := daemon(t)
	rt := open(t, cluster, secrets)
	ctx := t.Context()
	for n, stack := range []string{"shop", "infra"} {
		x := &task.Task{
			ID: stack + "/app.1#1", Cluster: cluster, Stack: stack, Service: "app", Slot: stack + "/app.1",
			Spec: waiting(ref),
			Networks: []*api.TaskNetwork{{
				Spec: &api.NetworkSpec{Name: "backbone", Shared: true}, Id: "infra/backbone",
				Subnet: "10.213.20.0/24", Address: fmt.Sprintf("10.213.20.%d", 9+n),
			}},
		}
		if o, err := rt.Start(ctx, x); err != nil || o.Phase != task.Running {
			t.Errorf("a task of %s: %v, %v", stack, o.Phase, err)
		}
		t.Cleanup(func() { _ = rt.Remove(context.Background(), x.ID) })
	}
	ours := filters.NewArgs(filters.Arg("label", "orch.cluster="+cluster))
	is := func(when, want string) {
		t.Helper()
		nets, err := c.NetworkList(ctx, network.ListOptions{Filters: ours})
		var names []string
		for _, n := range nets {
			names = append(names, n.Labels["orch.network"])
		}
		if got := strings.Join(names, " "); err != nil || got != want {
			t.Errorf("%s: networks %q, %v", when, got, err)
		}
	}
	is("with both", "infra/backbone")
	if err := rt.Remove(ctx, "infra/app.1#1"); err != nil {
		t.Error(err)
	}
	if err := rt.Prune(ctx, map[string]bool{"shop": true, "infra": true}, true); err != nil {
		t.Error(err)
	}
	is("with a guest's task", "infra/backbone")
	if err := rt.Remove(ctx, "shop/app.1#1"); err != nil {
		t.Error(err)
	}
	if err := rt.Prune(ctx, nil, true); err != nil {
		t.Error(err)
	}
	is("with none", "")
}

// The subnet of a removed stack may go to another network before the node has removed the stack's tasks and network.
func TestASubnetGoesToAnotherNetwork(t *testing.T) {
	_, cluster, ref, secrets := daemon(t)
	rt := open(t, cluster, secrets)
	ctx := t.Context()
	on := func(name, subnet string) *task.Task {
		return &task.Task{
			ID: "net/" + name + ".1#1", Cluster: cluster, Stack: "net", Service: name, Spec: waiting(ref),
			Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: name}, Subnet: subnet, Address: "10.213.22.9"}},
		}
	}
	old, next := on("old", "10.213.22.0/24"), on("next", "10.213.22.0/23")
	if _, err := rt.Start(ctx, old); err != nil {
		t.Error(err)
	}
	if err := rt.Prepare(ctx, next, nil); !task.IsHostFault(err) {
		t.Errorf("while the old task runs, the next one must wait: %v", err)
	}
	if err := rt.Remove(ctx, old.ID); err != nil {
		t.Error(err)
	}
	if o, err := rt.Start(ctx, next); err != nil || o.Phase != task.Running {
		t.Errorf("after the old task: %v, %v", o.Phase, err)
	}
	if err := errors.Join(rt.Remove(ctx, next.ID), rt.Prune(ctx, nil, true)); err != nil {
		t.Error(err)
	}
}
