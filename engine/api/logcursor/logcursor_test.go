package logcursor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

var start = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

func TestResumesWithoutRepeats(t *testing.T) {
	line := func(task string) *api.LogLine { return &api.LogLine{TaskId: task, Time: timestamppb.New(start)} }
	c := New(nil, 10)
	c.Open(start)
	batch := &api.LogBatch{Lines: []*api.LogLine{line("a"), line("a")}}
	c.Advance(batch)
	require.Len(t, batch.Lines, 2, "lines with the same time are no repeats")

	since, tail := c.Open(start.Add(time.Hour))
	require.Equal(t, start.Add(-overlap), since.AsTime())
	require.EqualValues(t, allLines, tail)
	batch = &api.LogBatch{Lines: []*api.LogLine{line("a"), line("b")}}
	c.Advance(batch)
	require.Len(t, batch.Lines, 1)
	require.Equal(t, "b", batch.Lines[0].TaskId)
}

func TestInterruptedBeforeTheFirstLine(t *testing.T) {
	c := New(nil, 10)
	c.Open(start)
	since, tail := c.Open(start.Add(time.Hour))
	require.Nil(t, since)
	require.EqualValues(t, 10, tail)

	c = New(nil, onlyNewLines)
	c.Open(start)
	since, tail = c.Open(start.Add(time.Hour))
	require.Equal(t, start, since.AsTime())
	require.EqualValues(t, allLines, tail)
}
