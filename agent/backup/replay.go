package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/backup/scratch"
	"orch/engine/api"
)

// replay has an order's job turn the files of a history in a folder into the data of its volume. It returns the span
// and the time that the job has reached.
func replay(
	ctx context.Context, o *api.BackupOrder, space *scratch.Space, folder string, progress progressFunc,
) (*api.HistorySpan, error) {
	if o.Job == nil {
		return nil, errors.New("the engine sent no job to replay the history; `orch upgrade` upgrades it")
	}
	resultFile := filepath.Join(folder, api.ReplayResultFile)
	if err := os.RemoveAll(resultFile); err != nil { // One that came with the backup would pass for the job's.
		return nil, err
	}
	note := func(text string) { progress(text, 0, 0) } // the backup's size says nothing about the job
	note("starting the replay")
	job, err := space.Start(ctx, o.Job, dataOf(o, folder), note)
	if err != nil {
		return nil, fmt.Errorf("cannot start a copy of service %s to replay its history: %w", o.Job.Service, err)
	}
	note("replaying the history")
	if err := job.Wait(ctx, o.JobTimeout.AsDuration()); err != nil {
		return nil, fmt.Errorf("cannot replay %s: %w", o.Run.Subject, err)
	}
	// Nothing that the job has started may change the folder while it is read and synced.
	if err := space.RemoveTask(ctx); err != nil {
		return nil, err
	}
	replayed, err := readReplayResult(resultFile)
	if err != nil {
		return nil, fmt.Errorf("the replay command of %s exited with 0, but %w", o.Run.Subject, err)
	}
	return replayed, os.Remove(resultFile)
}

// maxReplayResult is the most bytes of an api.ReplayResultFile. It has two words, so this is not a user's limit.
const maxReplayResult = 1 << 10

var errInvalidReplayResult = errors.New(api.ReplayResultFile +
	` isn't a plain file with the line "ID TIME", in microseconds since 1970`)

// readReplayResult reads an api.ReplayResultFile.
func readReplayResult(path string) (*api.HistorySpan, error) {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errors.New("it didn't write " + api.ReplayResultFile)
	}
	// A link would be followed on the host, and a pipe would block forever.
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxReplayResult {
		return nil, errInvalidReplayResult
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("its result can't be read: %w", err)
	}
	words := strings.Fields(strings.ToValidUTF8(string(content), "?"))
	if len(words) != 2 {
		return nil, errInvalidReplayResult
	}
	micros, err := strconv.ParseInt(words[1], 10, 64)
	reached := timestamppb.New(time.UnixMicro(micros))
	if err != nil || micros <= 0 || !reached.IsValid() {
		return nil, errInvalidReplayResult
	}
	return &api.HistorySpan{Id: words[0], To: reached}, nil
}
