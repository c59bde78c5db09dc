package eval

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/metrics"
	"sync"
	"time"

	"go.starlark.net/starlark"
)

// Limits of one evaluation.
const (
	// Starlark counts ten steps for each turn of a loop and each call, and ten more if it enters a function. Earlier
	// releases allowed 50 million instructions, and code that does little but call takes four or five steps for each.
	DefaultMaxSteps  = 250_000_000
	DefaultMaxTime   = 10 * time.Second
	DefaultMaxMemory = 512 << 20
)

// defaultCancelTimeout is how long a cancelled thread may take to end: mostly, it ends at its
// next step.
const defaultCancelTimeout = 500 * time.Millisecond

// bounded runs do, which evaluates on the thread, and returns its result, or an
// *Error for file as soon as a limit is exceeded. A single operation can't be
// cancelled and may take minutes, such as doubling a string of gigabytes: its
// goroutine is abandoned. do calls evaluated once the thread's work is done.
func bounded[T any](
	ctx context.Context, thread *starlark.Thread, o Options, file string, do func(evaluated func()) (T, error),
) (T, error) {
	type outcome struct {
		result T
		err    error
	}
	cancelled := make(chan string, 1)
	limitSteps(thread, cmp.Or(o.what, "playbook"), cmp.Or(o.MaxSteps, DefaultMaxSteps))
	evaluated := guard(ctx, thread, o, cancelled)
	done := make(chan outcome, 1)
	go func() { // ends with the operation, or with the process
		defer evaluated()
		r, err := do(evaluated)
		done <- outcome{r, err}
	}()
	var why string
	select {
	case out := <-done:
		return out.result, out.err
	case why = <-cancelled:
	}
	select {
	case out := <-done:
		return out.result, out.err
	case <-time.After(cmp.Or(o.cancelTimeout, defaultCancelTimeout)):
		var none T
		return none, &Error{[]Diagnostic{{Severity: "error", File: file, Message: why}}}
	}
}

// guardAfter is how long boundedInPlace lets a call run before it watches its time and memory.
const guardAfter = time.Millisecond

// boundedInPlace is like bounded, for calls that mostly take microseconds: starting goroutines and growing their stacks
// would double that. So it runs do on the caller's goroutine, and can't abandon an operation. The Worker's parent and
// the limits of a test do that.
func boundedInPlace[T any](thread *starlark.Thread, o Options, do func() (T, error)) (T, error) {
	limitSteps(thread, o.what, DefaultMaxSteps)
	stop := make(chan func(), 1)
	timer := time.AfterFunc(guardAfter, func() { stop <- guard(context.Background(), thread, o, nil) })
	defer func() {
		if !timer.Stop() {
			stopGuard := <-stop // the timer has fired, so the guard is running or about to
			stopGuard()
		}
	}()
	return do()
}

// guard cancels the thread when it exceeds its time or memory, and sends the reason unless
// cancelled is nil. The returned function stops this and waits for it; it may be called twice.
func guard(ctx context.Context, thread *starlark.Thread, o Options, cancelled chan<- string) func() {
	limit := cmp.Or(o.MaxTime, DefaultMaxTime)
	memory := cmp.Or(o.MaxMemory, DefaultMaxMemory)
	what := cmp.Or(o.what, "playbook")
	caller := ctx
	ctx, cancel := context.WithCancelCause(ctx)
	patience := noStall
	if o.Path != "" { // it reads files
		patience = maxStall
	}
	stop := timeLimit{os.Getpid(), limit, patience}.watch(cancel)
	end := func(why string) {
		thread.Cancel(why)
		select {
		case cancelled <- why:
		default: // a reason was sent before
		}
	}
	var watch sync.WaitGroup
	watch.Go(func() {
		sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}} // garbage included
		heap := func() uint64 { metrics.Read(sample); return sample[0].Value.Uint64() }
		before := heap()
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				switch cause := context.Cause(ctx); {
				case caller.Err() != nil:
					end("interrupted")
				case errors.Is(cause, errTooLong):
					end(timeMessage(what, limit))
				case errors.Is(cause, errStalled):
					end(stallError(what, limit).Error())
				}
				return
			case <-tick.C:
				if now := heap(); now > before && now-before > memory {
					end(memoryMessage(what, memory))
				}
			}
		}
	})
	return func() { cancel(stop()); watch.Wait() }
}

// limitSteps limits the number of further steps of the thread.
func limitSteps(thread *starlark.Thread, what string, steps uint64) {
	thread.SetMaxExecutionSteps(thread.ExecutionSteps() + steps)
	thread.OnMaxSteps = func(t *starlark.Thread) {
		t.Cancel(fmt.Sprintf("the %s took more than %d steps; is a loop too long?", what, steps))
	}
}

func memoryMessage(what string, limit uint64) string {
	return fmt.Sprintf("the %s used more than %d MiB of memory", what, limit>>20)
}
