package docker

import (
	"slices"
	"strings"
	"testing"

	"orch/agent/task"
)

// Docker splits a line into entries of 16 KiB with the same time (moby, daemon/logger/copier.go), and sends that before
// each of them (api/server/httputils/write_log_stream.go).
func TestLongLineOfTerminalHasNoTimes(t *testing.T) {
	const stamp = "2026-01-02T03:04:05.000000006Z "
	const entries = 200 // enough for a time to be split between two reads
	text := strings.Repeat("x", 16<<10)
	log := strings.Repeat(stamp+text, entries) + stamp + "end\r\n" + stamp + "next\r\n"
	var got []string
	err := readRaw(strings.NewReader(log), 0, func(l task.Line) error {
		got = append(got, string(l.Text))
		return nil
	})
	if err != nil || !slices.Equal(got, []string{strings.Repeat(text, entries) + "end", "next"}) {
		t.Errorf("got %d lines with %d times, error %v", len(got), strings.Count(strings.Join(got, ""), stamp), err)
	}
}
