package image

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"orch/engine/api"
)

func TestPrefetchIsBounded(t *testing.T) {
	b := NewBackground(BackgroundConfig{})
	prefetch := func(id string) error { return b.Prefetch(&api.PrefetchQuery{Images: []*api.ImageRef{{Id: id}}}) }
	if err := prefetch("latest"); err == nil {
		t.Error("an invalid id is accepted")
	}
	for n := range 2 * maxQueued { // an image that waits already takes no place
		if err := prefetch(fmt.Sprintf("sha256:%064x", n%maxQueued)); err != nil {
			t.Fatal(err)
		}
	}
	if err := prefetch(fmt.Sprintf("sha256:%064x", maxQueued)); err == nil {
		t.Error("the queue has no bound")
	}
}

// hasAll is a Runtime that has every image.
type hasAll struct{ Runtime }

func (hasAll) HasImage(context.Context, string) (bool, error) { return true, nil }

func TestSupplyNeedsRoom(t *testing.T) {
	b := NewBackground(BackgroundConfig{Runtime: hasAll{}, Dir: t.TempDir()})
	id := fmt.Sprintf("sha256:%064x", 1)
	q := &api.SupplyQuery{Image: &api.Image{Id: id, Layers: []*api.Layer{{DiffId: id, Size: 1 << 60}}}}
	if err := b.Supply(t.Context(), q); err != nil {
		t.Errorf("a mere check: %v", err)
	}
	q.DiffIds = []string{id}
	if err := b.Supply(t.Context(), q); err == nil || !strings.Contains(err.Error(), "free") {
		t.Errorf("an image that is larger than the disk: %v", err)
	}
}
