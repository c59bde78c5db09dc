package dispatch

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
)

// execOutputSize is how much of the end of a command's output an agent returns.
const execOutputSize = 16 << 10

// Spans asks a task for the spans of the history that it writes, oldest first.
func (d *Dispatcher) Spans(ctx context.Context, task string, h spec.History) ([]*api.HistorySpan, error) {
	exitCode, output, err := d.ExecInTask(ctx, task, HistoryCommands(h).Spans)
	if err != nil {
		return nil, err
	}
	if exitCode != 0 {
		return nil, fmt.Errorf("the command exited with code %d: %.200q", exitCode, output)
	}
	return parseSpans(output)
}

// parseSpans reads lines "ID FROM TO". Any other line is an error: if it were skipped, an older span could pass for
// the newest.
func parseSpans(output string) (spans []*api.HistorySpan, err error) {
	if len(output) >= execOutputSize {
		_, output, _ = strings.Cut(output, "\n") // its first line may be cut off
	}
	for line := range strings.Lines(strings.TrimSpace(output)) {
		s := parseSpan(line)
		if s == nil {
			return nil, fmt.Errorf(`the command printed %.200q instead of "ID FROM TO"`, line)
		}
		if !s.To.AsTime().Before(s.From.AsTime()) { // otherwise it has only just begun, and has no moment yet
			spans = append(spans, s)
		}
	}
	return spans, nil
}

// parseSpan returns nil if a line is invalid.
func parseSpan(line string) *api.HistorySpan {
	fields := strings.Fields(line)
	if len(fields) != 3 {
		return nil
	}
	from, to := parseMicroseconds(fields[1]), parseMicroseconds(fields[2])
	if !from.IsValid() || !to.IsValid() {
		return nil
	}
	return &api.HistorySpan{Id: fields[0], From: from, To: to}
}

func parseMicroseconds(text string) *timestamppb.Timestamp {
	micros, err := strconv.ParseInt(text, 10, 64)
	if err != nil || micros <= 0 {
		return nil
	}
	return timestamppb.New(time.UnixMicro(micros))
}
