package proxy

import (
	"log/slog"
	"slices"
	"testing"
)

func TestLogRecordsKeepAllAttributes(t *testing.T) {
	h := &hub{}
	slog.New(h).With("a", 1).WithGroup("ignored").With("b", 2).Info("text", "c", 3)
	want := []string{"a", "1", "b", "2", "c", "3"}
	if got := h.waiting[0].Attributes; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
