package logarchive

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/klauspost/compress/zstd"

	"orch/agent/task"
	"orch/engine/api"
)

// A file is a skippable frame of zstd (RFC 8878, 3.1.2) with its Log as JSON, followed by a frame with the lines as
// "NANOSECONDS STREAM TEXT". So zstdcat prints it.
const (
	skippable  = 0x184D2A50
	headerSize = 1024      // of the whole skippable frame
	prefixSize = 8         // of its magic number and its length
	window     = 128 << 10 // of the compression, which determines the memory of a reader
	maxLine    = 1 << 20   // bytes; longer lines are split
)

// Log describes an archived log. Only IsHeld changes.
type Log struct {
	Task
	Saved int64 `json:"saved"`
	Lines int   `json:"lines"`
	// The earliest and the latest time of a line, which aren't at the ends if the clock has jumped.
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// IsCut is set if only the last lines were saved.
	IsCut bool `json:"cut"`
	// IsHeld is set by Hold, and guarded by the archive's mutex.
	IsHeld bool `json:"held,omitempty"`

	size  uint64    // on the disk
	added time.Time // by this process, on the monotonic clock
}

var errDamaged = errors.New("the archived log is damaged")

// onDisk returns the space that a file takes.
func onDisk(size int64) uint64 {
	const blockSize = 4096
	return uint64(size+blockSize-1) / blockSize * blockSize
}

func writeHeader(f *os.File, l *Log) error {
	text, _ := json.Marshal(l) // strings and numbers can't fail
	if len(text) > headerSize-prefixSize {
		return errors.New("the task's id is too long")
	}
	b := binary.LittleEndian.AppendUint32(nil, skippable)
	b = binary.LittleEndian.AppendUint32(b, headerSize-prefixSize)
	_, err := f.WriteAt(append(b, text...), 0)
	return err
}

func readHeader(path string) (*Log, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	l := &Log{size: onDisk(info.Size())}
	b := make([]byte, headerSize)
	if _, err := f.ReadAt(b, 0); err != nil && err != io.EOF {
		return nil, err
	}
	if json.Unmarshal(bytes.TrimRight(b[prefixSize:], "\x00"), l) != nil {
		return nil, errDamaged
	}
	return l, nil
}

// writeLines leaves room for the header, compresses the lines that read passes on, and counts them in l.
func writeLines(ctx context.Context, to io.Writer, l *Log, read func(emit func(task.Line) error) error) error {
	if _, err := to.Write(make([]byte, headerSize)); err != nil {
		return err
	}
	z, _ := zstd.NewWriter(to, zstd.WithEncoderLevel(zstd.SpeedFastest), // fails only on wrong options
		zstd.WithWindowSize(window), zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true))
	var b []byte
	err := read(func(line task.Line) error {
		at := max(line.Time.UnixNano(), 0)
		if l.Lines == 0 {
			l.From = at
		}
		l.From, l.To = min(l.From, at), max(l.To, at)
		for text := range bytes.SplitSeq(line.Text, []byte("\n")) {
			l.Lines++
			b = appendLine(b[:0], at, line.Stream, text)
			if _, err := z.Write(b); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
	return cmp.Or(err, z.Close())
}

// appendLine appends a line in the file's format. It avoids package fmt, which would allocate for every line.
func appendLine(b []byte, nanoseconds int64, stream string, text []byte) []byte {
	b = strconv.AppendInt(b, nanoseconds, 10)
	b = append(b, ' ')
	b = append(b, stream...)
	b = append(b, ' ')
	b = append(b, text...)
	return append(b, '\n')
}

// Read passes the lines of a log that opt selects to emit. Their bytes are only valid during the call. A damaged log
// yields the lines before the damage, and then an error.
func (a *Archive) Read(ctx context.Context, l *Log, opt task.LogOptions, emit func(task.Line) error) error {
	if l.Lines == 0 || opt.Tail == 0 || time.Unix(0, l.To).Before(opt.Since) {
		return nil
	}
	f, err := os.Open(a.path(l.Key))
	if err != nil {
		return fmt.Errorf("cannot read the archived log: %w", err)
	}
	defer f.Close()
	z, _ := zstd.NewReader(f, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window)) // as above
	defer z.Close()
	n := 0 // lines that have been read; the log is damaged unless this reaches the header's count
	in := bufio.NewScanner(z)
	in.Buffer(nil, 4*maxLine) // runtimes split a line at the end of the entry that exceeds the limit
	in.Split(wholeLines)
	for ; ctx.Err() == nil && in.Scan(); n++ {
		if opt.Tail > 0 && n < l.Lines-opt.Tail {
			continue
		}
		line, ok := parseLine(in.Bytes())
		if !ok {
			break
		}
		if line.Time.Before(opt.Since) {
			continue
		}
		if err := emit(line); err != nil {
			return err
		}
	}
	if ctx.Err() == nil && (in.Err() != nil || n != l.Lines) {
		return fmt.Errorf("%w, so lines may be missing or wrong", errDamaged)
	}
	return ctx.Err()
}

var streams = []string{api.StreamStdout, api.StreamStderr}

// parseLine is the inverse of appendLine. Taking the stream's name from a list saves an allocation for each line.
func parseLine(b []byte) (line task.Line, ok bool) {
	stamp, rest, _ := bytes.Cut(b, []byte(" "))
	name, text, _ := bytes.Cut(rest, []byte(" "))
	at, err := strconv.ParseInt(string(stamp), 10, 64)
	stream := slices.Index(streams, string(name))
	if err != nil || stream < 0 {
		return task.Line{}, false
	}
	return task.Line{Stream: streams[stream], Time: time.Unix(0, at), Text: text}, true
}

// wholeLines is bufio.ScanLines, except that it keeps carriage returns and drops an incomplete line.
func wholeLines(data []byte, _ bool) (advance int, line []byte, err error) {
	if i := bytes.IndexByte(data, '\n'); i >= 0 {
		return i + 1, data[:i], nil
	}
	return 0, nil, nil
}

// Chains arranges logs in as few sequences as possible, within which they don't overlap in time. A reader who merges
// them then has only as many files open as tasks once ran side by side.
func Chains(logs []*Log) (all [][]*Log) {
	slices.SortStableFunc(logs, func(x, y *Log) int { return cmp.Compare(x.From, y.From) })
	for _, l := range logs {
		if i := slices.IndexFunc(all, func(c []*Log) bool { return c[len(c)-1].To <= l.From }); i >= 0 {
			all[i] = append(all[i], l)
		} else {
			all = append(all, []*Log{l})
		}
	}
	return all
}
