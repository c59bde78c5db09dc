package push

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/imagearchive"
)

// patient retries at once, and never gives up.
var patient = pace{firstPause: time.Millisecond, longestPause: time.Millisecond, patience: time.Hour, stall: time.Hour}

var errNoLeader = connect.NewError(connect.CodeUnavailable, errors.New("no engine leads"))

// push returns what a push prints.
func (c *cluster) push(ctx context.Context, image *imagearchive.Image, pace pace) (string, error) {
	var out strings.Builder
	r := Request{Stack: "shop", Name: "app", Image: image, Sources: []string{"source"}, Progress: &out}
	row, err := newPusher(c.client, r, pace).run(ctx)
	if err == nil && (row.Id != image.ID || row.Stack != r.Stack || !slices.Equal(row.Sources, r.Sources)) {
		err = errors.New("the row is not that of the request")
	}
	return out.String(), err
}

// once makes a fault happen the first time that the cluster gets to a point.
func (c *cluster) once(point string, fault func(context.Context, *engine) error) {
	var happened atomic.Bool
	c.fault = func(ctx context.Context, e *engine, at string) error {
		if at != point || happened.Swap(true) {
			return nil
		}
		return fault(ctx, e)
	}
}

func TestSendsEachMissingLayerOnce(t *testing.T) {
	c := newCluster(t, 1)
	base, zeros := layerOf(1, 2), make([]byte, 1000)
	for _, step := range []struct {
		image  *imagearchive.Image
		chunks int
		want   string
	}{
		{imageOf(t, base, zeros, base), 3, "2 of 2 layers, 2 MiB."},
		{imageOf(t, base, zeros, layerOf(2, 1)), 1, "1 of 3 layers, 1 MiB."},
		{imageOf(t, base), 0, "0 of 1 layers, 0 B."},
	} {
		before := c.received()
		out, err := c.push(t.Context(), step.image, patient)
		if err != nil || out != "Pushed app for linux/amd64: "+step.want+"\n" || c.received()-before != step.chunks {
			t.Errorf("sent %d chunks and printed %q, want %d and %q: %v", c.received()-before, out, step.chunks,
				step.want, err)
		}
	}
}

func TestSurvivesFaults(t *testing.T) {
	disconnect := func(_ context.Context, e *engine) error { return e.disconnect() }
	kill := func(_ context.Context, e *engine) error { return e.kill() }
	noLeader := func(context.Context, *engine) error { return errNoLeader }
	reset := func(context.Context, *engine) error { panic("as a proxy does when the leader is lost") }
	image := imageOf(t, layerOf(1, 1), layerOf(2, 4))
	for name, test := range map[string]struct {
		at      string
		fault   func(context.Context, *engine) error
		engines int
		chunks  int
	}{
		"an election before the push":         {"begin", noLeader, 1, 5},
		"a lost connection in a layer":        {"chunk 3", disconnect, 1, 5},
		"a lost connection at a layer's end":  {"chunk 5", disconnect, 1, 5},
		"a lost connection during the commit": {"commit", disconnect, 1, 5},
		"a reset stream during the commit":    {"commit", reset, 1, 5},
		"an election during the commit":       {"commit", noLeader, 1, 5},
		"a killed engine in a layer":          {"chunk 3", kill, 2, 3 + 5},
		"a killed engine during the commit":   {"commit", kill, 2, 5 + 5},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, test.engines)
			c.once(test.at, test.fault)
			out, err := c.push(t.Context(), image, patient)
			if err != nil || c.received() != test.chunks {
				t.Errorf("the engines received %d chunks, want %d: %v", c.received(), test.chunks, err)
			}
			if !strings.HasPrefix(out, "Retrying the push of app for linux/amd64: ") ||
				!strings.Contains(out, "\nPushed app for linux/amd64: 2 of 2 layers, ") {
				t.Errorf("it printed %q", out)
			}
		})
	}
}

func TestProgressRenewsPatience(t *testing.T) {
	impatient := patient
	impatient.patience = 0
	attempts := int64(0)
	p := newPusher(nil, Request{}, impatient)
	err := p.persist(t.Context(), func(_ context.Context, reached func(int64)) error {
		attempts++
		reached(min(attempts, 10))
		return errNoLeader
	})
	if attempts != 11 || err == nil || !strings.Contains(err.Error(), "without progress: ") ||
		!strings.Contains(clients.Explain(err), "no engine leads; run the command again") {
		t.Errorf("%d attempts, of which 10 got further, ended with %v", attempts, err)
	}
}

func TestGivesUpOnAnEngineThatHangs(t *testing.T) {
	c := newCluster(t, 1)
	c.fault = func(ctx context.Context, e *engine, at string) error {
		if at != "begin" {
			e.mu.Lock()
			clear(e.partial) // or each attempt would get one chunk further
			e.mu.Unlock()
			<-ctx.Done()
		}
		return ctx.Err()
	}
	impatient := patient
	impatient.patience, impatient.stall = 0, 50*time.Millisecond
	if _, err := c.push(t.Context(), imageOf(t, layerOf(1, 4)), impatient); err == nil ||
		!strings.Contains(err.Error(), errStalled.Error()) {
		t.Errorf("got %v", err)
	}
}

func TestRefusalsAreFinal(t *testing.T) {
	image := imageOf(t, layerOf(1, 4))
	for at, code := range map[string]connect.Code{
		"begin": connect.CodePermissionDenied, "chunk 1": connect.CodeResourceExhausted,
		"chunk 4": connect.CodeInvalidArgument, "commit": connect.CodeInternal,
	} {
		c := newCluster(t, 1)
		c.once(at, func(context.Context, *engine) error { return connect.NewError(code, errors.New("the reason")) })
		out, err := c.push(t.Context(), image, patient)
		if connect.CodeOf(err) != code || clients.Explain(err) != "the reason" || out != "" {
			t.Errorf("at %s: got %v, and printed %q", at, err, out)
		}
	}
}

// An engine that doesn't respond can't delay Ctrl-C, and the next push continues.
func TestInterrupt(t *testing.T) {
	image := imageOf(t, layerOf(1, 5))
	for _, at := range []string{"begin", "chunk 1", "chunk 5", "commit"} {
		c := newCluster(t, 1)
		ctx, interrupt := context.WithCancel(t.Context())
		c.once(at, func(request context.Context, _ *engine) error {
			interrupt()
			<-request.Done()
			return request.Err()
		})
		if out, err := c.push(ctx, image, patient); err != context.Canceled || out != "" {
			t.Errorf("at %s: got %v, and printed %q", at, err, out)
		}
		if _, err := c.push(t.Context(), image, patient); err != nil || c.received() != 5 {
			t.Errorf("at %s: both pushes sent %d chunks, want 5: %v", at, c.received(), err)
		}
	}
}

func TestLayersThatKeepDisappearing(t *testing.T) {
	c := newCluster(t, 1)
	c.fault = func(_ context.Context, e *engine, _ string) error {
		e.mu.Lock()
		defer e.mu.Unlock()
		clear(e.stored)
		return nil
	}
	if _, err := c.push(t.Context(), imageOf(t, []byte("layer")), patient); err == nil ||
		!strings.Contains(err.Error(), "orch doctor") {
		t.Errorf("got %v", err)
	}
}

func TestTag(t *testing.T) {
	c, image := newCluster(t, 1), imageOf(t, []byte("layer"))
	row, sources := &api.Image{Stack: "shop", Id: image.ID, Config: image.JSON}, []string{"other"}
	if _, err := Tag(t.Context(), c.client, row.Stack, row, sources); !errors.Is(err, ErrLayersMissing) {
		t.Errorf("without the layer: got %v", err)
	}
	if _, err := Image(t.Context(), c.client, Request{Stack: "shop", Image: image}); err != nil {
		t.Fatal(err)
	}
	got, err := Tag(t.Context(), c.client, row.Stack, row, sources)
	if err != nil || got.Id != image.ID || !slices.Equal(got.Sources, sources) || c.received() != 1 {
		t.Errorf("got %v after %d chunks: %v", got, c.received(), err)
	}
}

func TestBar(t *testing.T) {
	var out strings.Builder
	d := newDisplay(Request{Name: "app", Image: imageOf(t), Progress: &out})
	d.sending(1, 2, 0.5, 3<<20)
	if want := "[============------------]  50%  layer 1 of 2, 3 MiB sent"; d.status != want {
		t.Errorf("the bar is %q, want %q", d.status, want)
	}
}

func TestProgressWithoutATerminal(t *testing.T) {
	image := imageOf(t)
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		d := newDisplay(Request{Name: "app", Image: image, Progress: &out})
		for i := range 12 {
			d.sending(1, 1, float64(i)/20, 1<<20)
			<-time.After(time.Second)
		}
		if s := out.String(); strings.Count(s, "\n") != 2 || !strings.HasSuffix(s, "layer 1 of 1, 11 MiB sent\n") {
			t.Errorf("want a line every five seconds, got:\n%s", &out)
		}
	})
}
