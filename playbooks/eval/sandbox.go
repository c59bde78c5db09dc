package eval

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/internal/child"
	"orch/internal/sizelimit"
)

// Sandbox evaluates bundles in child processes of the running program, so that a
// playbook which takes too much memory or time ends only its child. The program's
// main must dispatch child.Eval and child.Check. The zero value is ready for use.
// DefaultMaxMemory limits a child's data (RLIMIT_DATA); without such a limit, it monitors its own memory.
type Sandbox struct {
	MaxTime time.Duration // of computing, after which a child is killed; 0: 10 s
}

// childResponse is the second part of a child's response, after the spec.
type childResponse struct {
	Failed      bool
	Diagnostics []Diagnostic
	Warnings    []string // from a Worker's child: the text of an error that has no Diagnostics
}

// Evaluate evaluates a bundle and returns its spec and warnings. Errors in the
// playbook are returned as *Error.
func (s Sandbox) Evaluate(
	ctx context.Context, bundle *api.Bundle, paramsJSON string,
) (*api.StackSpec, []string, error) {
	var size int64 // with the files that the playbook doesn't read, as they would be stored, too
	for _, f := range bundle.GetFiles() {
		size += int64(len(f.Content))
	}
	if size > MaxBundle {
		message := fmt.Sprintf("the bundle has %s: move large files into volumes or images",
			sizelimit.Excess(size, MaxBundle))
		return nil, nil, &Error{[]Diagnostic{{Severity: "error", File: bundle.Root, Message: message}}}
	}
	request, err := encodeEvalRequest(bundle, paramsJSON)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot evaluate the bundle: %w", err)
	}
	out, err := s.runChild(ctx, child.Eval, request, bundle.GetRoot())
	if err != nil {
		return nil, nil, err
	}
	return decodeEvalResponse(out)
}

// runChild returns the response of a child to a request. root names the playbook in errors about the limits.
func (s Sandbox) runChild(ctx context.Context, kind child.Kind, request []byte, root string) ([]byte, error) {
	limit := cmp.Or(s.MaxTime, DefaultMaxTime)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var out bytes.Buffer // the child builds its response in memory, so its own limit bounds the size
	p := limitedChild(ctx, kind, limit)
	p.Cmd.Stdin, p.Cmd.Stdout = bytes.NewReader(request), &out
	if err := p.Start(); err != nil {
		return nil, fmt.Errorf("cannot start the evaluation: %w", err)
	}
	stop := timeLimit{p.Cmd.Process.Pid, limit, maxStall}.watch(cancel)
	defer stop()
	if err := p.Wait(); err != nil {
		return nil, childError(ctx, err, p.Stderr(), DefaultMaxMemory, limit, root)
	}
	return out.Bytes(), nil
}

// childError returns why a child ended without a response.
func childError(ctx context.Context, err error, stderr string, memory uint64, limit time.Duration, root string) error {
	mistake := func(message string) error {
		return &Error{[]Diagnostic{{Severity: "error", File: root, Message: message}}}
	}
	switch {
	case errors.Is(context.Cause(ctx), errTooLong):
		return mistake(timeMessage("playbook", limit))
	case errors.Is(context.Cause(ctx), errStalled):
		return stallError("playbook", limit)
	case ctx.Err() != nil:
		return ctx.Err()
	case isOutOfMemory(stderr):
		return mistake(memoryMessage("playbook", memory))
	case strings.Contains(stderr, "stack overflow"):
		return mistake("the playbook nests values or calls too deeply")
	}
	return fmt.Errorf("the evaluation of the playbook ended without a result: %w", err)
}

// isOutOfMemory reports whether stderr is that of a Go program that ran out of memory.
// The garbage collector of Go 1.26 doesn't check its own allocations: it ends with
// SIGSEGV, without a panic.
func isOutOfMemory(stderr string) bool {
	if strings.Contains(stderr, "errno=11") { // EAGAIN: the host has no more threads
		return false
	}
	if strings.HasPrefix(stderr, "SIGSEGV: ") || strings.HasPrefix(stderr, "fatal error: unexpected signal") {
		return true
	}
	signs := []string{"out of memory", "cannot allocate", "failed to create new OS thread", "errno=12"}
	return slices.ContainsFunc(signs, func(words string) bool { return strings.Contains(stderr, words) })
}

// A request consists of the bundle's length (4 bytes, big-endian), the bundle, and
// the params; a response of the spec's length, the spec, and a childResponse as JSON.

func encodeEvalRequest(b *api.Bundle, paramsJSON string) ([]byte, error) {
	if b == nil {
		return nil, errors.New("the question has no bundle")
	}
	return frame(b, []byte(paramsJSON))
}

// frame returns a message's length, the message, and rest.
func frame(m proto.Message, rest []byte) ([]byte, error) {
	text, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return nil, err
	}
	out := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(text)+len(rest)), uint32(len(text)))
	return append(append(out, text...), rest...), nil
}

func unframe(b []byte, m proto.Message) (rest []byte, err error) {
	if len(b) < 4 || uint64(len(b)-4) < uint64(binary.BigEndian.Uint32(b)) {
		return nil, io.ErrUnexpectedEOF
	}
	end := 4 + binary.BigEndian.Uint32(b)
	return b[end:], proto.Unmarshal(b[4:end], m)
}

func decodeEvalResponse(b []byte) (*api.StackSpec, []string, error) {
	s := &api.StackSpec{}
	var a childResponse
	rest, err := unframe(b, s)
	if err == nil {
		err = json.Unmarshal(rest, &a)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read the result of the evaluation: %w", err)
	}
	if a.Failed {
		return nil, a.Warnings, &Error{a.Diagnostics}
	}
	return s, a.Warnings, nil
}
