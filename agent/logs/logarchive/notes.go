package logarchive

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// notes records which task each log in a runtime belongs to, in one small file each. Such a log is called expected. A
// runtime only knows the task's id, which may be reused. So without a note, a restarted agent couldn't archive the log
// of a task that the engine has deleted in the meantime.
type notes struct {
	dir string // empty: nothing is recorded

	writing sync.Mutex // held while a file changes; readers must not wait for a disk that hangs

	mu  sync.Mutex
	all map[string]Task // by id
}

func openNotes(dir string) *notes {
	n := &notes{dir: dir, all: map[string]Task{}}
	files, _ := os.ReadDir(dir) // Expect reports a folder that can't be used
	for _, f := range files {
		var t Task
		path := filepath.Join(dir, f.Name())
		if b, err := os.ReadFile(path); err == nil && json.Unmarshal(b, &t) == nil {
			n.all[t.ID] = t
		} else {
			_ = os.Remove(path) // it is written again if its task is still assigned
		}
	}
	return n
}

// Expect records that a runtime holds the log of t under its id. After an error, only this process knows that.
func (n *notes) Expect(t Task) error {
	if old, _ := n.Expected(t.ID); n.dir == "" || old == t {
		return nil
	}
	n.writing.Lock()
	defer n.writing.Unlock()
	n.mu.Lock()
	n.all[t.ID] = t
	n.mu.Unlock()
	if err := os.MkdirAll(n.dir, 0o700); err != nil {
		return err
	}
	b, _ := json.Marshal(t) // strings and numbers can't fail
	return os.WriteFile(filepath.Join(n.dir, hash(t.ID)), b, 0o600)
}

// Expected returns the task whose log a runtime holds under an id.
func (n *notes) Expected(id string) (t Task, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	t, ok = n.all[id]
	return t, ok
}

// AllExpected returns the tasks whose logs the runtimes hold.
func (n *notes) AllExpected() []Task {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Values(n.all))
}

// Forget records that a task has left its runtime. Its archived log stays.
func (n *notes) Forget(k Key) {
	n.writing.Lock()
	defer n.writing.Unlock()
	if t, ok := n.Expected(k.ID); ok && t.Key == k {
		n.mu.Lock()
		delete(n.all, k.ID)
		n.mu.Unlock()
		_ = os.Remove(filepath.Join(n.dir, hash(k.ID))) // otherwise, the next agent does it
	}
}
