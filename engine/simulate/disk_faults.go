package simulate

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// This file has what a test can do to a disk behind the cluster's back.

// PutCopy creates a volume of Docker without labels, or a folder if name is a path, as an operator would. It has one
// write unless by is empty. It replaces what has that name.
func (w *World) PutCopy(host, name, by string) *Copy {
	at := location{api.RuntimeDocker, name}
	if strings.HasPrefix(name, "/") {
		at.runtime = ""
	}
	w.Erase(host, name)
	c := w.create(host, at)
	if rest, ok := strings.CutPrefix(name, "orch_"); ok {
		// orch_STACK_NAME looks like the managed volume STACK/NAME, but lacks its labels.
		c.ID, c.Unowned = strings.Replace(rest, "_", "/", 1), true
	}
	if by != "" {
		w.write(c, by)
	}
	return c
}

// Erase deletes a volume or a folder of a host behind the cluster's back, or all of them if name is empty. The tasks
// that use them fail.
func (w *World) Erase(host, name string) {
	d := w.disk(host)
	for at, c := range d.copies {
		if name != "" && c.Name != name {
			continue
		}
		if a := w.agents[w.nodeID(host)]; a != nil {
			a.failUsers(w, c)
		}
		delete(d.copies, at)
	}
	if name == "" {
		d.replaced = nil // a wiped disk also loses the agent's record of replaced copies
	}
	w.markDiskChanged(host)
}

// failUsers ends the tasks that have mounted a copy.
func (a *agent) failUsers(w *World, c *Copy) {
	for id, uses := range a.mounts {
		if !slices.ContainsFunc(uses, func(u Use) bool { return u.Copy == c }) {
			continue
		}
		delete(a.mounts, id) // it crashes, so it makes no last write
		if st := a.actual[id]; st != nil && !state.Ended(st.State) {
			a.actual[id] = w.withState(st, api.TaskState_TASK_STATE_FAILED, crashedMessage)
		}
	}
}

// SetFree sets how many bytes the disk of a host has room for.
func (w *World) SetFree(host string, bytes uint64) { w.disk(host).free = bytes }
