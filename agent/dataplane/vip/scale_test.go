package vip

import (
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"testing"

	"github.com/vishvananda/netns"

	"orch/engine/api"
	"orch/internal/testneed"
)

// namespaces returns the paths of n new network namespaces.
func namespaces(t testing.TB, n int) (paths []string) {
	newNamespace(t) // skips the test without root
	done := make(chan error)
	go func() { // its thread ends with it
		runtime.LockOSThread()
		for range n {
			ns, err := netns.New()
			if err != nil {
				done <- err
				return
			}
			t.Cleanup(func() { ns.Close() })
			paths = append(paths, fmt.Sprintf("/proc/self/fd/%d", int(ns)))
		}
		done <- nil
	}()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	return paths
}

// services returns n virtual addresses of one network, each with up to three tasks.
func services(n int) (all []*api.Virtual) {
	for i := range n {
		v := &api.Virtual{Address: fmt.Sprintf("10.1.%d.%d", i/250, i%250+1)}
		for j := range i % 4 {
			v.Targets = append(v.Targets, fmt.Sprintf("10.2.%d.%d", i/250, i%250+j+1))
		}
		all = append(all, v)
	}
	return all
}

// with returns a copy of all in which one service has other tasks.
func with(all []*api.Virtual, number, turn int) []*api.Virtual {
	all = slices.Clone(all)
	targets := []string{fmt.Sprintf("10.3.%d.%d", turn/250%250, turn%250+1), "10.3.255.1"}
	all[number] = &api.Virtual{Address: all[number].Address, Targets: targets}
	return all
}

func tasksOn(paths []string, virtuals []*api.Virtual) (all []*api.Namespace) {
	for _, p := range paths {
		all = append(all, &api.Namespace{Task: p, Path: p, Virtuals: virtuals})
	}
	return all
}

// A thousand services on one network work for each of 200 tasks.
func TestManyServices(t *testing.T) {
	testneed.Time(t)
	paths := namespaces(t, 200)
	a := &Addresses{Logger: slog.New(slog.NewTextHandler(t.Output(), nil))}
	all := services(1000)
	for turn, now := range [][]*api.Virtual{all, with(all, 7, 1), all[:900], all} {
		if settled, again := a.Virtual(tasksOn(paths, now)); len(settled) != len(paths) || again {
			t.Fatalf("change %d: %d of %d tasks are settled", turn, len(settled), len(paths))
		}
	}
}

// BenchmarkChange changes one service's tasks on a host with 20 tasks, in a network with n
// services.
func BenchmarkChange(b *testing.B) {
	for _, n := range []int{10, 100, 1000} {
		b.Run(fmt.Sprint("services=", n), func(b *testing.B) {
			paths := namespaces(b, 20)
			a := &Addresses{Logger: slog.New(slog.DiscardHandler)}
			all := services(n)
			a.Virtual(tasksOn(paths, all))
			for turn := 0; b.Loop(); turn++ {
				if settled, _ := a.Virtual(tasksOn(paths, with(all, turn%n, turn))); len(settled) != len(paths) {
					b.Fatal("not all are settled")
				}
			}
		})
	}
}

// BenchmarkFirst sets up a new task's rules for n services.
func BenchmarkFirst(b *testing.B) {
	for _, n := range []int{10, 100, 1000} {
		b.Run(fmt.Sprint("services=", n), func(b *testing.B) {
			paths, all := namespaces(b, 1), services(n)
			for b.Loop() {
				a := &Addresses{Logger: slog.New(slog.DiscardHandler)}
				if settled, _ := a.Virtual(tasksOn(paths, all)); len(settled) != 1 {
					b.Fatal("not settled")
				}
			}
		})
	}
}
