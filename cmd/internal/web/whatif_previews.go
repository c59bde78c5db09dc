package web

import (
	"slices"
	"sync"

	"orch/cmd/internal/web/tree"
)

// maxPreviews is how many results a session keeps. A page whose result was dropped simulates again.
const maxPreviews = 8

// previews has the newest results of simulations, because a page connects again whenever its tab is shown.
type previews struct {
	mu  sync.Mutex
	all []cachedPreview // oldest first
}

type cachedPreview struct {
	query  string
	result *tree.Element
}

func (p *previews) keep(query string, result *tree.Element) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = slices.DeleteFunc(p.all, func(k cachedPreview) bool { return k.query == query })
	p.all = append(p.all, cachedPreview{query, result})
	p.all = p.all[max(0, len(p.all)-maxPreviews):]
}

// find returns the result for a query, or nil.
func (p *previews) find(query string) *tree.Element {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, k := range p.all {
		if k.query == query {
			return k.result
		}
	}
	return nil
}
