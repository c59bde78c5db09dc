package docker

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"orch/agent/task"
)

// Logs follows the log only if the task is running, so it always ends with the task.
func (r *Runtime) Logs(ctx context.Context, id string, opt task.LogOptions, emit func(task.Line) error) error {
	name := containerName(r.cfg.Cluster, id)
	info, err := r.docker().ContainerInspect(ctx, name)
	if isNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot read the log of task %q: %w", id, r.plain(err))
	}
	o := container.LogsOptions{
		ShowStdout: true, ShowStderr: true, Timestamps: true, Follow: opt.Follow && info.State.Running, Tail: "all",
	}
	if opt.Tail >= 0 {
		o.Tail = strconv.Itoa(opt.Tail)
	}
	if !opt.Since.IsZero() {
		o.Since = fmt.Sprintf("%d.%09d", opt.Since.Unix(), opt.Since.Nanosecond())
	}
	body, err := r.docker().ContainerLogs(ctx, name, o)
	if cerrdefs.IsNotImplemented(err) || cerrdefs.IsConflict(err) { // its log driver can't read, or it is half removed
		err = reworded{err.Error(), errors.ErrUnsupported}
	}
	if err != nil {
		return fmt.Errorf("cannot read the log of task %q: %w", id, r.plain(err))
	}
	defer body.Close()
	if info.Config.Tty {
		err = readRaw(body, opt.MaxLine, emit)
	} else {
		err = readFrames(body, opt.MaxLine, emit)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// readFrames reads Docker's multiplexed stream: each message has a header of one byte
// for the stream, three zero bytes and a big-endian length. A message is a log entry
// that starts with its time. A long line is split into several entries, of which only
// the last ends with a newline.
func readFrames(body io.Reader, maxLine int, emit func(task.Line) error) error {
	var header [8]byte
	const stdout, stderr = 1, 2
	unfinished := map[byte]*task.Line{} // by stream
	in := bufio.NewReader(body)
	for {
		if _, err := io.ReadFull(in, header[:]); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return fmt.Errorf("the log ended unexpectedly: %w", err)
		}
		entry := make([]byte, binary.BigEndian.Uint32(header[4:]))
		if _, err := io.ReadFull(in, entry); err != nil {
			return fmt.Errorf("the log ended unexpectedly: %w", err)
		}
		at, text := cutTime(entry)
		text, ended := bytes.CutSuffix(text, []byte("\n"))
		stream := header[0]
		line := unfinished[stream]
		if line == nil {
			line = &task.Line{Stream: "stdout", Time: at}
			if stream == stderr {
				line.Stream = "stderr"
			}
			unfinished[stream] = line
		}
		line.Text = append(line.Text, text...)
		if ended || isLineFull(line.Text, maxLine) {
			delete(unfinished, stream)
			if err := emit(*line); err != nil {
				return err
			}
		}
	}
	for _, stream := range []byte{stdout, stderr} {
		if line := unfinished[stream]; line != nil {
			if err := emit(*line); err != nil {
				return err
			}
		}
	}
	return nil
}

// readRaw reads the log of a task with a terminal: one stream, no headers.
func readRaw(body io.Reader, maxLine int, emit func(task.Line) error) error {
	line := task.Line{Stream: "stdout"}
	isContinued := false // the next piece continues a line
	var stamp []byte     // the time with which that line started, as Docker has sent it
	in := bufio.NewReader(body)
	for {
		piece, err := in.ReadSlice('\n')
		isPartial := err == bufio.ErrBufferFull
		hasLine := len(piece)+len(line.Text) > 0
		if isContinued {
			line.Text = appendWithoutStamp(line.Text, piece, stamp)
		} else {
			var text []byte
			line.Time, text = cutTime(piece)
			stamp = append(stamp[:0], piece[:len(piece)-len(text)]...)
			line.Text = append(line.Text, text...)
		}
		isContinued = isPartial
		if hasLine && (!isPartial || isLineFull(line.Text, maxLine)) {
			line.Text = bytes.TrimRight(line.Text, "\r\n")
			if err := emit(line); err != nil {
				return err
			}
			line.Text = nil
		}
		if isPartial {
			continue
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("the log ended unexpectedly: %w", err)
		}
	}
}

// appendWithoutStamp appends a piece of a long line to its text. Docker repeats the line's time after every 16 KiB, and
// without headers, only its exact value tells it from the task's output.
func appendWithoutStamp(text, piece, stamp []byte) []byte {
	from := max(0, len(text)-len(stamp)) // the stamp may have begun in the previous piece
	text = append(text, piece...)
	return append(text[:from], bytes.ReplaceAll(text[from:], stamp, nil)...)
}

// isLineFull reports whether a line must be emitted before its end. A maxLine of 0 means no limit.
func isLineFull(text []byte, maxLine int) bool { return maxLine > 0 && len(text) >= maxLine }

// cutTime splits an entry into its time and text. The time is zero if the entry has none.
func cutTime(entry []byte) (time.Time, []byte) {
	stamp, rest, _ := bytes.Cut(entry, []byte(" "))
	at, err := time.Parse(time.RFC3339Nano, string(stamp))
	if err != nil {
		return time.Time{}, entry
	}
	return at, rest
}
