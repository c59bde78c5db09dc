package process

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"time"

	"orch/agent/logs/logfile"
	"orch/agent/task"
)

// maxPiece is the maximum size in bytes of an entry's text; longer lines are split.
const maxPiece = 16 << 10

// logPath returns the path of a task's log, in the format of the CRI: an entry is "TIME STREAM F|P TEXT", where P marks
// a partial line that the stream's next entry continues.
func logPath(dir string) string { return filepath.Join(dir, "log") }

// copyLog logs all lines of an output stream. On a full disk, lines are lost but the task isn't
// affected.
func copyLog(to *logfile.Writer, stream string, in io.Reader) {
	var out []byte
	for r := bufio.NewReaderSize(in, maxPiece); ; {
		text, err := r.ReadSlice('\n')
		if len(text) > 0 {
			mark := " P "
			piece, ended := bytes.CutSuffix(text, []byte("\n"))
			if ended || errors.Is(err, io.EOF) {
				mark = " F "
			}
			out = time.Now().UTC().AppendFormat(out, time.RFC3339Nano)
			out = append(out, ' ')
			out = append(out, stream...)
			out = append(out, mark...)
			out = append(out, piece...)
			out = append(out, '\n')
		}
		// Lines that have arrived together are written together, which saves system calls. They don't wait for an
		// unfinished line, such as a prompt, whose end may never come.
		if len(out) > 0 && (!hasBufferedLine(r) || len(out) > maxPiece) {
			_, _ = to.Write(out)
			out = out[:0]
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return
		}
	}
}

// hasBufferedLine reports whether a whole line can be read without waiting.
func hasBufferedLine(r *bufio.Reader) bool {
	buffered, _ := r.Peek(r.Buffered())
	return bytes.IndexByte(buffered, '\n') >= 0
}

// parser turns the entries of a log into lines.
type parser struct {
	open    map[string]task.Line // incomplete lines, by stream
	maxLine int                  // as in task.LogOptions
}

func (p *parser) entry(entry []byte, add func(task.Line) error) error {
	fields := bytes.SplitN(entry, []byte(" "), 4)
	if len(fields) < 4 {
		return nil // incomplete because of a crash
	}
	stamp := fields[0]
	stream := string(fields[1])
	mark := fields[2]
	text := fields[3]
	line, isContinued := p.open[stream]
	if !isContinued {
		line.Stream = stream
		line.Time, _ = time.Parse(time.RFC3339Nano, string(stamp))
	}
	line.Text = append(line.Text, text...)
	isPartial := mark[0] == 'P'
	hasRoom := p.maxLine == 0 || len(line.Text) < p.maxLine
	if isPartial && hasRoom {
		if p.open == nil {
			p.open = map[string]task.Line{}
		}
		p.open[stream] = line
		return nil
	}
	delete(p.open, stream)
	return add(line)
}
