package eval

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/signal"
)

// A Session and its child exchange JSON, one value a line: first a sessionStart, then
// for each text to evaluate a sessionQuestion. The child answers each, the start
// included, with any number of sessionAnswers, of which the last has Done.

// sessionStart is what a session starts from.
type sessionStart struct {
	Path     string // absolute
	Playbook bool   // Path exists
	Params   map[string]any
	Places   map[string]ParamPlace
}

type sessionQuestion struct{ Text string }

type sessionAnswer struct {
	Print       string       // a text that was printed, or a value
	Plan        []byte       // a Result, from plan()
	Done        bool         // this is the last answer
	Diagnostics []Diagnostic // the errors, with Done
	Err         string       // another error, with Done
	Names       string       // see Session.Declarations; with Done
	Ends        bool         // the child ends, as a statement can't be cancelled; with Done
}

// SessionMain is the main function of child.Session.
func (p Program) SessionMain(args []string) error {
	memory, limit, err := boundChild(args)
	if err != nil {
		return err
	}
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	questions := json.NewDecoder(os.Stdin)
	answers := json.NewEncoder(os.Stdout)
	questions.UseNumber() // ints stay ints
	var start sessionStart
	if err := questions.Decode(&start); err != nil {
		return err
	}
	var s *session
	stuck := false
	// answer does the work of a question, which an interrupt cancels.
	answer := func(do func(ctx context.Context) error) error {
		err := Interruptible(context.Background(), interrupts, do)
		last := sessionAnswer{Done: true}
		if invalid, ok := errors.AsType[*Error](err); ok {
			last.Diagnostics = invalid.Diagnostics
		} else if err != nil {
			last.Err = err.Error()
		}
		stuck = Stuck(err)
		last.Ends = stuck
		if s != nil && !stuck {
			last.Names = s.declarations()
		}
		return answers.Encode(last)
	}
	err = answer(func(ctx context.Context) (err error) {
		s, err = openSession(ctx, Options{
			Path: start.Path, Program: p, Params: start.Params, ParamPlaces: start.Places,
			MaxTime: limit, MaxMemory: memory,
		}, start.Playbook)
		return err
	})
	if err != nil || s == nil {
		return err
	}
	s.print = func(text string) { _ = answers.Encode(sessionAnswer{Print: text}) } // fails only without a parent
	s.plan = func(r *Result) {
		b, err := r.MarshalBinary()
		if err != nil {
			s.print(err.Error())
			return
		}
		_ = answers.Encode(sessionAnswer{Plan: b})
	}
	for {
		var q sessionQuestion
		if err := questions.Decode(&q); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := answer(func(ctx context.Context) error { return s.run(ctx, q.Text) }); err != nil || stuck {
			return err // the parent starts another child
		}
	}
}

// Interruptible calls do with a context that the next interrupt cancels. One that came earlier doesn't count.
func Interruptible(ctx context.Context, interrupts <-chan os.Signal, do func(context.Context) error) error {
	select {
	case <-interrupts:
	default:
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-interrupts:
			cancel()
		case <-ctx.Done():
		}
	}()
	return do(ctx)
}
