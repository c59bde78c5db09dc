package eval

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strconv"
	"time"

	"orch/engine/api"
	"orch/internal/child"
)

// limitedChild prepares a child that has limits for its memory and time, and none of this process's environment.
func limitedChild(ctx context.Context, kind child.Kind, limit time.Duration) *child.Process {
	p := child.Command(ctx, kind, fmt.Sprint(DefaultMaxMemory), limit.String())
	p.Cmd.Env = []string{"GOTRACEBACK=none", "GOMAXPROCS=2"}
	p.Cmd.WaitDelay = time.Second
	return p
}

// EvalMain is the main function of child.Eval, which Sandbox.Evaluate starts.
func (p Program) EvalMain(args []string) error {
	memory, limit, err := boundChild(args)
	if err != nil {
		return err
	}
	request, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	bundle := &api.Bundle{}
	params, err := unframe(request, bundle)
	if err != nil {
		return fmt.Errorf("cannot read the bundle: %w", err)
	}
	r, err := Eval(context.Background(), Options{
		Bundle: bundle, ParamsJSON: string(params), MaxTime: limit, MaxMemory: memory, Program: p,
	})
	a := childResponse{}
	s := &api.StackSpec{}
	if r != nil {
		for _, w := range r.Warnings {
			a.Warnings = append(a.Warnings, w.String())
		}
	}
	if err != nil {
		a.Failed = true
		if e, ok := errors.AsType[*Error](err); ok {
			a.Diagnostics = e.Diagnostics
		} else {
			a.Diagnostics = []Diagnostic{{Severity: "error", File: bundle.Root, Message: err.Error()}}
		}
	} else {
		s = r.Spec
	}
	rest, err := json.Marshal(a)
	if err != nil {
		return err
	}
	text, err := frame(s, rest)
	if err != nil {
		return err
	}
	_, err = os.Stdout.Write(text)
	return err
}

// boundChild limits the memory of this process, which limitedChild prepared, and returns its limits.
func boundChild(args []string) (memory uint64, limit time.Duration, err error) {
	if len(args) != 2 {
		return 0, 0, errors.New("a child needs two arguments: BYTES DURATION")
	}
	if memory, err = boundMemory(args[0]); err != nil {
		return 0, 0, err
	}
	limit, err = time.ParseDuration(args[1])
	return memory, limit, err
}

// boundMemory limits the memory of this process to a number of bytes, given as text.
func boundMemory(text string) (uint64, error) {
	memory, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, err
	}
	if err := limitMemory(memory); err != nil {
		return 0, fmt.Errorf("cannot limit the memory of an evaluation: %w", err)
	}
	// Collect garbage before the limit is reached; the rest is for the stack and the
	// runtime itself.
	debug.SetMemoryLimit(int64(memory / 8 * 7))
	debug.SetMaxStack(64 << 20)
	return memory, nil
}
