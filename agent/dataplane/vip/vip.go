// Package vip routes services' virtual addresses to tasks, by rules in each task's own
// network namespace. This works for any protocol and port, at the kernel's speed, and the
// target sees the client's address. An address without a ready task refuses connections at
// once.
package vip

import (
	"errors"
	"log/slog"
	"os"
	"sync"

	"github.com/vishvananda/netns"

	"orch/engine/api"
)

// atOnce is how many namespaces are changed at the same time.
const atOnce = 4

// Addresses manages the rules. It is safe for concurrent use.
type Addresses struct {
	Logger *slog.Logger

	mu     sync.Mutex
	done   map[string]*api.Namespace  // in effect, by task
	logged map[string]string          // the last error logged, by task
	gone   map[string]map[string]bool // removed targets whose flows are to be deleted, by path
}

// Virtual writes the rules of these namespaces. settled holds the tasks whose namespaces are
// up to date; again reports whether one failed for which a retry may help.
func (a *Addresses) Virtual(all []*api.Namespace) (settled map[string]bool, again bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.done == nil {
		a.done = map[string]*api.Namespace{}
		a.logged = map[string]string{}
	}
	settled = map[string]bool{}
	there := map[string]bool{}
	differences := differences{}
	var mu sync.Mutex // guards a's maps and the results among the goroutines of this call
	var work sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	for _, n := range all {
		there[n.Task] = true
		mu.Lock()
		old := a.done[n.Task]
		if old != nil && old.Path != n.Path {
			old = nil // the task has a new namespace
		}
		d := differences.between(old.GetVirtuals(), n.Virtuals)
		if old != nil && d.isEmpty() {
			a.done[n.Task] = n
			settled[n.Task] = true
			mu.Unlock()
			continue
		}
		mu.Unlock()
		slots <- struct{}{}
		work.Go(func() {
			defer func() { <-slots }()
			err := write(old, n, d)
			mu.Lock()
			defer mu.Unlock()
			if errors.Is(err, os.ErrNotExist) { // the task has ended
				return
			}
			if err != nil {
				again = true
				if a.logged[n.Task] != err.Error() {
					a.logged[n.Task] = err.Error()
					a.Logger.Error("cannot set up virtual addresses for a task; retrying", "task", n.Task, "error", err)
				}
				return
			}
			delete(a.logged, n.Task)
			a.forgetLater(n.Path, d.lostTargets())
			a.done[n.Task] = n
			settled[n.Task] = true
		})
	}
	work.Wait()
	for id := range a.done {
		if !there[id] {
			delete(a.done, id)
			delete(a.logged, id)
		}
	}
	return settled, again
}

// write changes a namespace's rules from old to n, which differ by d.
func write(old, n *api.Namespace, d *difference) error {
	ns, err := netns.GetFromPath(n.Path)
	if err != nil {
		return err
	}
	defer ns.Close()
	if own, err := netns.Get(); err == nil {
		same := own.Equal(ns)
		own.Close()
		if same { // the task has ended, and a process of the host has its pid now
			return os.ErrNotExist
		}
	}
	if old != nil {
		r, err := begin(int(ns), d.size())
		if err == nil {
			err = r.change(d)
		}
		if err == nil && r.commit() == nil {
			return nil
		}
	}
	// There are no rules yet, or they aren't those of old.
	all := &difference{added: n.Virtuals}
	r, err := begin(int(ns), all.size())
	if err != nil {
		return err
	}
	if err := r.replace(); err != nil {
		return err
	}
	if err := r.change(all); err != nil {
		return err
	}
	return r.commit()
}
