package image

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/layerchunk"
)

func TestAFlippedBitIsRepaired(t *testing.T) {
	c, l := newCluster(t), newLayer(1)
	image := c.store(l, c.a, c.b)
	c.flipBit(c.b, l)
	content, err := c.fetch(c.b, "c", l.id())
	c.wantCode(err, connect.CodeDataLoss, "engine b")
	if !bytes.HasPrefix(l, content) {
		t.Error("damaged content was served")
	}
	c.wantHolders(image, "a")
	c.must(c.pass(c.b))
	c.wantServed(c.b, l)
}

func TestDamageIsFoundWithoutAFetch(t *testing.T) {
	c, l := newCluster(t), newLayer(1)
	c.store(l, c.a, c.b)
	c.flipBit(c.b, l)
	k, now := c.b.keeper(), time.Now()
	c.must(k.pass(t.Context(), now))
	c.must(k.pass(t.Context(), now.Add(scrubEvery)))
	c.wantServed(c.b, l)
}

func TestAFetchContinuesAtAnotherEngine(t *testing.T) {
	c, l := newCluster(t), newLayer(1)
	c.store(l, c.a, c.b)
	c.flipBit(c.a, l)
	holders := c.c.survey(t.Context(), l.estimate(), awaitAll).holders(l.id())
	if err := c.c.fetch(t.Context(), l.estimate()[0], holders[:1]); err == nil {
		t.Fatal("a damaged layer was fetched")
	}
	c.b.dieAfter.Store(2 * layerchunk.Size) // so it can't send the whole layer
	c.must(c.c.fetch(t.Context(), l.estimate()[0], holders))
	c.wantServed(c.c, l)
}

func TestUnnamedLayersAreDeleted(t *testing.T) {
	c, l, uncommitted, now := newCluster(t), newLayer(1), newLayer(2), time.Now()
	image := c.store(l, c.a)
	c.must(c.push(c.a, uncommitted))
	want := func(e *testEngine, l layer, kept bool) {
		t.Helper()
		if _, err := os.Stat(e.file(l)); (err == nil) != kept {
			t.Fatalf("engine %s: kept should be %v: %v", e.ID, kept, err)
		}
	}
	c.must(c.pass(c.a))
	c.must(c.pass(c.b))
	want(c.b, l, true)
	c.apply(&api.Command{Kind: &api.Command_RemoveImage{RemoveImage: &api.RemoveImage{
		Stack: image.Stack, Id: image.Id, PushedAt: image.PushedAt,
	}}})
	c.a.IsCurrent = func() bool { return false }
	_ = c.pass(c.a)
	want(c.a, l, true)
	c.a.IsCurrent = func() bool { return true }
	for _, e := range []*testEngine{c.a, c.b} {
		c.must(c.pass(e))
		want(e, l, false)
	}
	want(c.a, uncommitted, true)
	c.must(c.a.keeper().pass(t.Context(), now.Add(keepPushedFor+time.Hour)))
	want(c.a, uncommitted, false)
}

func TestANodeSuppliesWhatNoEngineHas(t *testing.T) {
	c, l, now := newCluster(t), newLayer(1), time.Now()
	images := []*api.Image{c.store(l)}
	c.wantCode(c.a.Available(t.Context(), images), connect.CodeFailedPrecondition, shortID(images[0].Id), "--rebuild")
	c.docker["w2"] = true
	c.must(c.a.Available(t.Context(), images))

	leader, follower := c.a.keeper(), c.b.keeper()
	for _, step := range []struct {
		k     *keeper
		after time.Duration
		asked int
	}{{follower, 0, 0}, {leader, 0, 1}, {leader, supplyTimeout / 2, 1}, {leader, supplyTimeout, 2}} {
		if err := step.k.pass(t.Context(), now.Add(step.after)); err == nil || len(c.asked) != step.asked {
			t.Fatalf("%s after %v: %d requests, want %d; error: %v",
				step.k.ID, step.after, len(c.asked), step.asked, err)
		}
	}
	if q := c.asked[0]; q.Engine != "a" || !slices.Equal(q.DiffIds, []string{l.id()}) {
		t.Errorf("asked for %q at %q", q.DiffIds, q.Engine)
	}
	supply := func(id string, content []byte) error {
		stream := c.a.client("w2").SupplyLayer(t.Context())
		defer stream.CloseResponse()
		return layerchunk.Push(stream, id, bytes.NewReader(content), func(_, _ int64) {})
	}
	c.wantCode(supply(l[:9].id(), l[:9]), connect.CodePermissionDenied)
	c.must(supply(l.id(), l))
	c.must(c.pass(c.c))
	c.wantServed(c.c, l)
	clear(c.docker)
	c.must(c.a.Available(t.Context(), images))
}

func TestANewEngineVotesOnceItHasTheLayers(t *testing.T) {
	c := newCluster(t)
	c.learner = "c"
	c.store(newLayer(1), c.a, c.b)
	c.store(newLayer(2)) // what nobody has can't be waited for
	if !c.a.IsBehind(t.Context(), "c") {
		t.Error("it may vote without the layer")
	}
	_ = c.pass(c.c)
	if c.a.IsBehind(t.Context(), "c") {
		t.Error("it may not vote with the layer")
	}
	c.store(newLayer(3), c.b)
	c.b.dead.Store(true)
	if !c.a.IsBehind(t.Context(), "c") {
		t.Error("it may vote while the holder of a layer is silent")
	}
}

func TestADemotedEngineIsNoHolder(t *testing.T) {
	c := newCluster(t)
	c.store(newLayer(1), c.b, c.c)
	c.apply(&api.Command{Kind: &api.Command_SetNode{SetNode: &api.SetNode{Id: "b", Role: api.RoleAgent}}})
	if c.a.CheckCopiesElsewhere(t.Context(), "c") == nil {
		t.Error("the last holder may leave")
	}
}

func TestTheOnlyHolderStays(t *testing.T) {
	c := newCluster(t)
	c.store(newLayer(1), c.b)
	err := c.a.CheckCopiesElsewhere(t.Context(), "b")
	if err == nil || !strings.Contains(err.Error(), "too few other engines") {
		t.Errorf("the only holder may leave: %v", err)
	}
	c.must(c.a.CheckCopiesElsewhere(t.Context(), "c"))
	c.b.dead.Store(true)
	c.must(c.a.CheckCopiesElsewhere(t.Context(), "b"))
	c.b.dead.Store(false)
	c.must(c.pass(c.c))
	c.must(c.a.CheckCopiesElsewhere(t.Context(), "b"))
}
