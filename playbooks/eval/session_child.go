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
// for each text to evaluate a sessionRequest. The child answers each, the start
// included, with any number of sessionResponses, of which the last has Done.

// sessionStart is what a session starts from.
type sessionStart struct {
	Path     string // absolute
	Playbook bool   // Path exists
	Params   map[string]any
	Places   map[string]ParamPlace
}

type sessionRequest struct{ Text string }

type sessionResponse struct {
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
	c := &sessionChild{interrupts: make(chan os.Signal, 1), responses: json.NewEncoder(os.Stdout)}
	signal.Notify(c.interrupts, os.Interrupt)
	requests := json.NewDecoder(os.Stdin)
	requests.UseNumber() // ints stay ints
	var start sessionStart
	if err := requests.Decode(&start); err != nil {
		return err
	}
	options := Options{
		Path: start.Path, Program: p, Params: start.Params, ParamPlaces: start.Places,
		MaxTime: limit, MaxMemory: memory,
	}
	failure := Interruptible(context.Background(), c.interrupts, func(ctx context.Context) (err error) {
		c.session, err = openSession(ctx, options, start.Playbook)
		return err
	})
	if err := c.sendDone(failure); err != nil {
		return err
	}
	if c.session == nil {
		return nil // the playbook has errors, which the parent has received
	}
	c.session.print = c.sendPrint
	c.session.plan = c.sendPlan
	return c.serve(requests)
}

// sessionChild is the child's end of the connection to a Session.
type sessionChild struct {
	session    *session // nil unless the playbook has been evaluated
	interrupts chan os.Signal
	responses  *json.Encoder
}

// serve evaluates requests until the parent closes the connection, or a statement can't be cancelled.
func (c *sessionChild) serve(requests *json.Decoder) error {
	for {
		var request sessionRequest
		err := requests.Decode(&request)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		failure := Interruptible(context.Background(), c.interrupts, func(ctx context.Context) error {
			return c.session.run(ctx, request.Text)
		})
		if err := c.sendDone(failure); err != nil {
			return err
		}
		if IsStuck(failure) {
			return nil // only exiting stops the statement, and the parent then starts another child
		}
	}
}

// sendDone sends the last response to a request. failure is nil if the request has succeeded.
func (c *sessionChild) sendDone(failure error) error {
	last := sessionResponse{Done: true, Ends: IsStuck(failure)}
	if invalid, ok := errors.AsType[*Error](failure); ok {
		last.Diagnostics = invalid.Diagnostics
	} else if failure != nil {
		last.Err = failure.Error()
	}
	if c.session != nil && !last.Ends {
		last.Names = c.session.declarations()
	}
	return c.responses.Encode(last)
}

func (c *sessionChild) sendPrint(text string) {
	_ = c.responses.Encode(sessionResponse{Print: text}) // it only fails if the parent is gone
}

func (c *sessionChild) sendPlan(r *Result) {
	encoded, err := r.MarshalBinary()
	if err != nil {
		c.sendPrint(err.Error())
		return
	}
	_ = c.responses.Encode(sessionResponse{Plan: encoded})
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
