package image

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"

	"connectrpc.com/connect"

	"orch/engine/api/layerchunk"
)

func (c *cluster) wantMissing(l layer, want ...string) {
	c.Helper()
	if got, err := c.a.Missing(c.Context(), l.estimate()); err != nil || !slices.Equal(got, want) {
		c.Fatalf("missing are %q, want %q; error: %v", got, want, err)
	}
}

func TestAnImageSurvivesItsReceiver(t *testing.T) {
	c, l := newCluster(t), newLayer(1)
	c.wantMissing(l, l.id())
	c.must(c.push(c.b, l))
	image := c.commit(l)
	if got := image.Layers[0]; got.Size != uint64(len(l)) || got.Stored <= got.Size {
		t.Errorf("the row has the layer %v", got)
	}
	c.b.dead.Store(true)
	c.wantMissing(l)
	_, _ = c.pass(c.a), c.pass(c.c) // one has it already
	c.wantServed(c.a, l)
	c.wantServed(c.c, l)
	c.wantHolders(image, "a", "c")
}

func TestTheReceiverDiesBeforeTheLayerIsCopied(t *testing.T) {
	c, l := newCluster(t), newLayer(1)
	c.must(c.push(c.b, l))
	c.c.room.Store(0) // so that only a fetches
	c.b.dieAfter.Store(3 * layerchunk.Size / 2)
	if layers, missing, err := c.replicate(l); err != nil || layers != nil || !slices.Equal(missing, []string{l.id()}) {
		t.Fatalf("got %v, missing %q, %v", layers, missing, err)
	}
	c.c.room.Store(1 << 40)
	c.must(c.push(c.a, l))
	c.wantHolders(c.commit(l), "a", "c")
}

func TestAnInterruptedPushResumes(t *testing.T) {
	c, l := newCluster(t), newLayer(1)
	w, err := c.a.Files.Begin(l.id())
	c.must(err)
	c.must(w.Append(layerchunk.Encode(nil, l[:layerchunk.Size])))
	w.Close()
	// This push breaks before it has sent more, and leaves its stream open.
	broken := io.MultiReader(bytes.NewReader(l[:layerchunk.Size]), iotest.ErrReader(io.ErrClosedPipe))
	if err := layerchunk.Push(c.upload(c.a), l.id(), broken, nil); !errors.Is(err, io.ErrClosedPipe) {
		t.Fatal(err)
	}
	for _, want := range []int{2, 0} {
		sent := 0
		c.must(layerchunk.Push(c.upload(c.a), l.id(), bytes.NewReader(l), func(_, _ int64) { sent++ }))
		if sent != want {
			t.Errorf("sent %d chunks, want %d", sent, want)
		}
	}
	c.wantServed(c.a, l)
}

func TestAPushNeedsAMajorityAndNoMore(t *testing.T) {
	c, l := newCluster(t), newLayer(1)
	c.c.frozen.Store(true)
	c.wantMissing(l, l.id())
	c.must(c.push(c.a, l))
	c.commit(l)
	c.wantServed(c.b, l)

	c.c.frozen.Store(false)
	c.b.dead.Store(true)
	c.mu.Lock()
	c.learner = "c" // its copy doesn't count
	c.mu.Unlock()
	_, err := c.a.Missing(t.Context(), l.estimate())
	c.wantCode(err, connect.CodeUnavailable, "b doesn't answer")
	_, _, err = c.replicate(l)
	c.wantCode(err, connect.CodeUnavailable, "engine b doesn't answer")
}

func TestFullDisks(t *testing.T) {
	c, l := newCluster(t), newLayer(1)
	c.c.room.Store(1000)
	c.wantMissing(l, l.id())
	c.wantCode(c.push(c.c, l), connect.CodeResourceExhausted, "engine c", "orch image prune")
	c.must(c.push(c.a, l))

	c.b.room.Store(1000)
	_, err := c.a.Missing(t.Context(), l.estimate())
	c.wantCode(err, connect.CodeResourceExhausted, "b needs up to", "c needs up to", "orch image prune")
	_, _, err = c.replicate(l)
	c.wantCode(err, connect.CodeResourceExhausted, "engine b: the disk is full", "engine c: the disk is full")

	c.b.room.Store(1 << 40)
	c.wantHolders(c.commit(l), "a", "b")
}

func TestAResumedPushNeedsRoomOnlyForItsRest(t *testing.T) {
	c, l := newCluster(t), newLayer(1)
	w, err := c.b.Files.Begin(l.id())
	c.must(err)
	c.must(w.Append(layerchunk.Encode(nil, l[:layerchunk.Size])))
	w.Close()
	c.b.room.Store(l.estimate()[0].Stored - 1)
	c.c.room.Store(0)
	c.wantMissing(l, l.id())
}

func TestWrongContentIsRefused(t *testing.T) {
	c, l := newCluster(t), newLayer(1)
	err := layerchunk.Push(c.upload(c.a), l.id(), bytes.NewReader(l[:9]), func(_, _ int64) {})
	c.wantCode(err, connect.CodeInvalidArgument, "has the hash "+l[:9].id())
	c.wantCode(layerchunk.Push(c.upload(c.a), "../raft.db", bytes.NewReader(l), nil), connect.CodeInvalidArgument)
	c.wantMissing(l, l.id())
}

func TestADamagedOnlyCopyIsPushedAgain(t *testing.T) {
	c, l := newCluster(t), newLayer(1)
	c.must(c.push(c.b, l))
	c.flipBit(c.b, l)
	if _, missing, err := c.replicate(l); err != nil || !slices.Equal(missing, []string{l.id()}) {
		t.Fatalf("missing %q, %v", missing, err)
	}
	c.must(c.push(c.b, l))
	c.commit(l)
	c.wantServed(c.b, l)
}
