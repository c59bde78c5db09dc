package eval

import (
	"cmp"
	"slices"
	"sync"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

// maxModules is how many evaluated modules are cached. Each may be as large as the
// result of a playbook. Scaling policies are asked in turn, so with more of them than
// this, each call evaluates its module again.
const maxModules = 16

// moduleCache caches evaluated modules, the most recently used first. A module
// depends only on its key, and its values are frozen, so that many threads may call
// its functions.
type moduleCache struct {
	mu      sync.Mutex
	modules []*strategyModule
}

type moduleKey struct{ bundle, id, params string }

type strategyModule struct {
	key moduleKey

	mu      sync.Mutex // held during the evaluation
	e       *evaluation
	globals starlark.StringDict
}

// module returns a module from the cache, or evaluates it on the thread, under the
// thread's limits.
func (c *moduleCache) module(
	thread *starlark.Thread, q rollout.Question, id string, cover *Coverage,
) (*strategyModule, error) {
	key := moduleKey{id: id, params: q.ParamsJson}
	if q.Bundle != nil {
		key.bundle = hashOf(q.Bundle)
	}
	m := c.entry(key)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.globals != nil {
		return m, nil
	}
	if err := m.evaluate(thread, q, cover); err != nil {
		c.forget(m) // another attempt may have more time
		return nil, err
	}
	return m, nil
}

func (c *moduleCache) entry(key moduleKey) *strategyModule {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.modules, func(m *strategyModule) bool { return m.key == key })
	m := &strategyModule{key: key}
	if i >= 0 {
		m = c.modules[i]
		c.modules = slices.Delete(c.modules, i, i+1)
	}
	c.modules = slices.Insert(c.modules, 0, m)
	c.modules = c.modules[:min(len(c.modules), maxModules)]
	return m
}

func (c *moduleCache) forget(m *strategyModule) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.modules = slices.DeleteFunc(c.modules, func(k *strategyModule) bool { return k == m })
}

func (m *strategyModule) evaluate(thread *starlark.Thread, q rollout.Question, cover *Coverage) error {
	bundle := cmp.Or(q.Bundle, &api.Bundle{})
	e, err := newEvaluation(Options{Bundle: bundle, ParamsJSON: q.ParamsJson, cover: cover})
	if err != nil {
		return err
	}
	e.src, e.run.Stored = withLibrary{e.src}, true
	for _, v := range e.run.Params {
		v.Freeze() // threads share them
	}
	e.run.Attach(thread)
	thread.Load = e.load
	globals, err := e.module(thread, m.key.id)
	if found := e.errorsOf(err); len(found) > 0 {
		return newError(e.read, found)
	}
	if err != nil {
		return err
	}
	m.e, m.globals = e, globals
	return nil
}

// withLibrary provides the library's modules for bundles without them, which are from
// before bundles included them.
type withLibrary struct{ source }

func (s withLibrary) read(id string) ([]byte, error) {
	b, err := s.source.read(id)
	if pkg, file := splitID(id); err != nil && pkg == "orch" {
		return readLibrary(file)
	}
	return b, err
}

// bundled reads a file of the bundle for file() and template() in a strategy. It
// changes nothing, as many threads may call it.
func (e *evaluation) bundled(from, path string) ([]byte, error) {
	id, err := refer(from, path)
	if err != nil {
		return nil, err
	}
	return e.src.read(id)
}
