package eval

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

// Worker runs strategies in a child process of the running program, whose main must
// dispatch child.Strategy: a strategy that takes too much memory or time ends
// only its child. The child starts with the first question and ends when it has been
// idle for a while. Next waits for earlier questions; it is safe for concurrent use.
// The zero value is ready for use; Close it when done.
type Worker struct {
	MaxTime time.Duration // of computing for a question, after which the child is killed; 0: 3 s
	Idle    time.Duration // an idle child ends after this time; 0: 10 s

	patience time.Duration // 0: maxStall

	mu     sync.Mutex
	child  *workerChild // nil if none is running
	asked  int          // number of questions so far
	idle   *time.Timer  // ends an idle child; may be nil
	timers sync.WaitGroup
	closed bool
}

var _ rollout.Strategy = (*Worker)(nil)

// errWorkerClosed is the result of all questions after Close.
var errWorkerClosed = errors.New("the strategies' worker is closed")

// errChildEnded is the error of a child that ended, maybe not because of the question.
var errChildEnded = errors.New("the child ended")

// Next implements rollout.Strategy. Errors in the strategy are returned as *Error.
func (w *Worker) Next(q rollout.Question) (*api.Op, error) {
	id, _, _ := cutStrategy(strategyOf(q.Rollout.GetPolicy()))
	q = narrow(q, id)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return nil, errWorkerClosed
	}
	w.stopIdle()
	w.asked++
	op, err := w.ask(q)
	if errors.Is(err, errChildEnded) {
		op, err = w.ask(q) // a new child shows whether this question is the cause
	}
	if w.child != nil {
		n := w.asked
		w.timers.Add(1)
		w.idle = time.AfterFunc(cmp.Or(w.Idle, 10*time.Second), func() { w.endIdle(n) })
	}
	return op, err
}

// Close ends the child. Next returns an error after it.
func (w *Worker) Close() error {
	w.mu.Lock()
	w.closed = true
	w.stopIdle()
	w.endChild()
	w.mu.Unlock()
	w.timers.Wait()
	return nil
}

func (w *Worker) stopIdle() {
	if w.idle != nil && w.idle.Stop() {
		w.timers.Done()
	}
	w.idle = nil
}

// endIdle ends the child if the n-th question was the last one.
func (w *Worker) endIdle(n int) {
	defer w.timers.Done()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.asked == n {
		w.idle = nil
		w.endChild()
	}
}

func (w *Worker) endChild() {
	if w.child != nil {
		w.child.end()
		w.child = nil
	}
}

// ask passes a question to the child, which it starts if none is running.
func (w *Worker) ask(q rollout.Question) (*api.Op, error) {
	limit := cmp.Or(w.MaxTime, 3*time.Second)
	if w.child == nil {
		// The child's own time limit is shorter, as its error has a position.
		c, err := startChild(max(limit*2/3, MaxStrategyTime))
		if err != nil {
			return nil, fmt.Errorf("%w: %w", rollout.ErrUnasked, err)
		}
		w.child = c
	}
	c := w.child
	stop := timeLimit{c.Cmd.Process.Pid, limit, cmp.Or(w.patience, maxStall)}.watch(func(error) { c.Signal(os.Kill) })
	op, answered, err := c.ask(q)
	late := stop()
	if answered && late == nil {
		c.answered++
		return op, err
	}
	w.child = nil
	ended := c.kill()
	switch text := c.Stderr(); {
	case errors.Is(late, errTooLong):
		return nil, strategyError(q, timeMessage(roleOf(q), limit))
	case errors.Is(late, errStalled):
		return nil, fmt.Errorf("%w: %w", rollout.ErrUnasked, stallError(roleOf(q), limit))
	case isOutOfMemory(text) && c.answered > 0: // maybe because of modules of earlier questions
		return nil, errChildEnded
	case isOutOfMemory(text):
		return nil, strategyError(q, memoryMessage(roleOf(q), DefaultMaxMemory))
	case strings.Contains(text, "stack overflow"):
		return nil, strategyError(q, "the "+roleOf(q)+" nests values or calls too deeply")
	default:
		return nil, fmt.Errorf("%w: %w: %w (%v)", rollout.ErrUnavailable, errChildEnded, err, ended)
	}
}

// strategyError returns the *Error of a strategy that ended its child.
func strategyError(q rollout.Question, message string) error {
	file, _, _ := cutStrategy(strategyOf(q.Rollout.GetPolicy()))
	return &Error{[]Diagnostic{{Severity: "error", File: file, Message: message}}}
}
