package eval

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"orch/internal/child"
)

// Session evaluates statements one after the other, as `orch repl` does. They run in a
// child process with the limits of an evaluation. If a statement uses the child up, the
// earlier ones are evaluated again in another, which gives the same values. The
// program's main must dispatch child.Session. Not safe for concurrent use.
type Session struct {
	// Print receives what statements print, and the values of expressions.
	Print func(text string)
	// Plan receives all that was typed as a playbook, when plan() is called.
	Plan func(*Result)

	// Declarations has the variables of the session as statements that declare values of
	// the same types, for completions.
	Declarations string

	limit time.Duration // how long a statement may take
	start sessionStart
	done  []string // texts that were evaluated; empty lines for those with errors
	child *sessionProcess
}

type sessionProcess struct {
	*child.Process
	requests  *json.Encoder
	in        io.Closer
	responses *json.Decoder
}

// StartSession starts a session with the globals of the playbook at a path, or without
// a playbook if the path is "". Errors in the playbook are returned as *Error. Close the
// session when done.
func StartSession(ctx context.Context, path string, params ParamSet) (*Session, error) {
	s := &Session{Print: func(string) {}, Plan: func(*Result) {}, limit: DefaultMaxTime}
	s.start = sessionStart{Path: path, Playbook: path != "", Params: params.Values, Places: params.Places}
	if path == "" {
		s.start.Path = noPlaybook
	} else if _, err := os.Stat(path); err != nil {
		return nil, fmt.Errorf("cannot read playbook: %w", err)
	}
	var err error
	if s.start.Path, err = filepath.Abs(s.start.Path); err != nil {
		return nil, err
	}
	return s, s.restart(ctx)
}

// Close ends the session.
func (s *Session) Close() {
	if s.child != nil {
		s.child.in.Close()
		s.child.Wait()
		s.child = nil
	}
}

// Run evaluates statements, and ends them when ctx ends. Their errors are returned as
// *Error; then they have no effect on the session.
func (s *Session) Run(ctx context.Context, text string) error {
	if s.child == nil {
		if err := s.restart(context.WithoutCancel(ctx)); err != nil {
			return err
		}
	}
	err := s.roundTrip(ctx, sessionRequest{text}, s.Print, s.Plan)
	if err != nil {
		text = strings.Repeat("\n", strings.Count(text, "\n")) // lines keep their numbers
	}
	s.done = append(s.done, text)
	return err
}

// restart starts a child and brings it to where the session is.
func (s *Session) restart(ctx context.Context) error {
	p := limitedChild(context.WithoutCancel(ctx), child.Session, s.limit)
	in, out, err := p.StartWithPipes()
	if err != nil {
		return fmt.Errorf("cannot start the session: %w", err)
	}
	s.child = &sessionProcess{Process: p, in: in, requests: json.NewEncoder(in), responses: json.NewDecoder(out)}
	quiet := func(string) {}
	if err := s.roundTrip(ctx, s.start, quiet, func(*Result) {}); err != nil {
		s.Close()
		return err
	}
	for _, text := range s.done {
		if err := s.roundTrip(ctx, sessionRequest{text}, quiet, func(*Result) {}); err != nil {
			return fmt.Errorf("cannot restore the session: %w", err)
		}
	}
	return nil
}

// roundTrip passes a request to the child and returns the errors that it answers with.
func (s *Session) roundTrip(ctx context.Context, request any, print func(string), plan func(*Result)) error {
	p := s.child
	if err := p.requests.Encode(request); err != nil {
		return s.lost(ctx, err)
	}
	answered := make(chan struct{})
	defer close(answered)
	go p.interruptOnCancel(ctx, answered)
	for {
		var a sessionResponse
		if err := p.responses.Decode(&a); err != nil {
			return s.lost(ctx, err)
		}
		if a.Ends {
			s.Close()
		} else if a.Done {
			s.Declarations = a.Names
		}
		switch {
		case a.Plan != nil:
			r := &Result{}
			if err := r.UnmarshalBinary(a.Plan); err != nil {
				return fmt.Errorf("cannot read the result of plan(): %w", err)
			}
			plan(r)
		case !a.Done:
			print(a.Print)
		case len(a.Diagnostics) > 0:
			return &Error{a.Diagnostics}
		case a.Err != "":
			return errors.New(a.Err)
		default:
			return nil
		}
	}
}

// lost returns why the child ended without a response. The next text starts another one.
func (s *Session) lost(ctx context.Context, err error) error {
	p := s.child
	s.child = nil
	p.Signal(os.Kill)
	if ended := p.Wait(); ended != nil {
		err = ended
	}
	if ctx.Err() != nil {
		return &Error{[]Diagnostic{{Severity: "error", File: typedName, Message: "interrupted"}}}
	}
	return childError(ctx, err, p.Stderr(), DefaultMaxMemory, s.limit, typedName)
}

// interruptOnCancel interrupts the child if ctx ends before it has answered. The child waits defaultCancelTimeout
// for its statement to end, so it is killed if it takes twice as long.
func (p *sessionProcess) interruptOnCancel(ctx context.Context, answered <-chan struct{}) {
	select {
	case <-answered:
		return
	case <-ctx.Done():
		p.Signal(os.Interrupt)
	}
	select {
	case <-answered:
	case <-time.After(2 * defaultCancelTimeout):
		p.Signal(os.Kill)
	}
}
