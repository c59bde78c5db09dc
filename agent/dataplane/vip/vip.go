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

// maxParallelWrites is how many namespaces are changed at the same time.
const maxParallelWrites = 4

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
	u := &update{a: a, differences: differences{}, settled: map[string]bool{}}
	isListed := map[string]bool{}
	var work sync.WaitGroup
	slots := make(chan struct{}, maxParallelWrites)
	for _, n := range all {
		isListed[n.Task] = true
		old, d := u.plan(n)
		if old != nil && d.isEmpty() {
			u.recordUnchanged(n)
			continue
		}
		slots <- struct{}{}
		work.Go(func() {
			defer func() { <-slots }()
			err := write(old, n, d)
			u.recordWrite(n, d, err)
		})
	}
	work.Wait()
	for id := range a.done {
		if !isListed[id] {
			delete(a.done, id)
		}
	}
	for id := range a.logged { // a task whose writes have all failed isn't in a.done
		if !isListed[id] {
			delete(a.logged, id)
		}
	}
	return u.settled, u.needsRetry
}

// update is the state of one call of Virtual, which holds a.mu on behalf of all of its goroutines.
type update struct {
	mu          sync.Mutex // guards the following, including a's maps, among those goroutines
	a           *Addresses
	differences differences
	settled     map[string]bool
	needsRetry  bool
}

// plan returns the rules that a namespace has, or nil if they are unknown, and how they differ from the wanted ones.
func (u *update) plan(n *api.Namespace) (old *api.Namespace, d *difference) {
	u.mu.Lock()
	defer u.mu.Unlock()
	old = u.a.done[n.Task]
	if old != nil && old.Path != n.Path {
		old = nil // the task has a new namespace
	}
	return old, u.differences.between(old.GetVirtuals(), n.Virtuals)
}

func (u *update) recordUnchanged(n *api.Namespace) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.a.done[n.Task] = n // so that it keeps sharing its slice with the other tasks; see differences
	u.settled[n.Task] = true
}

func (u *update) recordWrite(n *api.Namespace, d *difference, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	a := u.a
	if errors.Is(err, os.ErrNotExist) {
		return // the task has ended
	}
	if err != nil {
		u.needsRetry = true
		if a.logged[n.Task] != err.Error() {
			a.logged[n.Task] = err.Error()
			a.Logger.Error("cannot set up virtual addresses for a task; retrying", "task", n.Task, "error", err)
		}
		return
	}
	delete(a.logged, n.Task)
	a.forgetLater(n.Path, d.lostTargets())
	a.done[n.Task] = n
	u.settled[n.Task] = true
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
		if err := changeRules(ns, d); err == nil {
			return nil
		}
	}
	// There are no rules yet, or they aren't those of old, as when the task has flushed its ruleset.
	return replaceRules(ns, n.Virtuals)
}

func changeRules(ns netns.NsHandle, d *difference) error {
	r, err := begin(int(ns), d.size())
	if err != nil {
		return err
	}
	if err := r.change(d); err != nil {
		return err
	}
	return r.commit()
}

func replaceRules(ns netns.NsHandle, virtuals []*api.Virtual) error {
	all := &difference{added: virtuals}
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
