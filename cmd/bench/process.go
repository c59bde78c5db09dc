package main

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"sync"

	"orch/cmd/internal/testhosts"
)

// orchRun runs orch with an ORCH_HOME and a cache of its own, and returns its
// output.
func (b *bench) orchRun(ctx context.Context, home string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, b.orch, args...)
	cmd.Env = b.environment(home)
	return testhosts.Output(cmd)
}

func (b *bench) environment(home string) []string {
	return append(os.Environ(), "ORCH_HOME="+home, "XDG_CACHE_HOME="+b.dir)
}

func docker(ctx context.Context, args ...string) (string, error) {
	return testhosts.Output(exec.CommandContext(ctx, "docker", args...))
}

// parallel calls do n times in parallel and returns the first error.
func parallel(n int, do func(i int) error) error {
	errs := make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { errs[i] = do(i) })
	}
	all.Wait()
	return cmp.Or(errs...)
}
