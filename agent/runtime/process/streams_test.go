package process

import (
	"context"
	"io"
	"os"
	"testing"
	"time"
)

// echoingWriter stands for a background process that is always ahead of a slow operator.
type echoingWriter struct{ pipe io.Writer }

func (w echoingWriter) Write(p []byte) (int, error) {
	<-time.After(50 * time.Millisecond)
	return w.pipe.Write(p)
}

func TestCanceledCommandIgnoresBackgroundOutput(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	s := &streams{outputs: []*output{{f: r}}, stopped: make(chan struct{})}
	s.copies.Go(func() {
		_, _ = echoingWriter{w}.Write([]byte("y\n"))
		_, _ = io.Copy(echoingWriter{w}, s.outputs[0])
	})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	go s.end(ctx)
	select {
	case <-s.stopped:
	case <-time.After(time.Minute):
		t.Error("the output is still being copied")
	}
}
