package accesslog

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"time"

	"orch/agent/logs/logfile"
	"orch/agent/task"
)

// File writes to the log's files at a path, which it creates with the first line.
type File struct {
	Path string
	open *logfile.Writer
}

// Write implements io.Writer.
func (f *File) Write(lines []byte) (int, error) {
	if f.open == nil {
		var err error
		if f.open, err = logfile.OpenShared(f.Path); err != nil { // with the process that this one replaces
			return 0, err
		}
	}
	return f.open.Write(lines)
}

// Read passes the lines about a stack or a service, given by id, to emit. Each gets the name of the node.
func Read(
	ctx context.Context, path, node, of string, opt task.LogOptions, emit func(task.Line) error,
) error {
	name, err := json.Marshal(node)
	if err != nil {
		return err
	}
	r := logfile.Reader{Path: path, LogOptions: opt, Growing: func() bool { return true }}
	r.Parse = func(entry []byte, add func(task.Line) error) error {
		var e struct {
			Time    time.Time
			Service *string // nil in a line about missing requests, which every reader gets
		}
		if json.Unmarshal(entry, &e) != nil {
			return nil // incomplete because of a crash
		}
		if e.Service != nil && *e.Service != of && !strings.HasPrefix(*e.Service, of+"/") {
			return nil
		}
		at, rest, _ := bytes.Cut(entry, []byte(",")) // the time is first, and has no comma
		text := bytes.Join([][]byte{at, []byte(`"node":` + string(name)), rest}, []byte(","))
		return add(task.Line{Time: e.Time, Text: text})
	}
	return r.Read(ctx, emit)
}
