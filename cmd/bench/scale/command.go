package scale

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// operator creates an operator, and the context of later commands.
func (c *cluster) operator(e *engine, name string) error {
	key, csr, err := clients.NewKey()
	if err != nil {
		return err
	}
	r, err := clients.Call(c.ctx, e.api().AddOperator, &api.AddOperatorRequest{
		Name: name, Role: "view", Csr: csr, Valid: durationpb.New(time.Hour),
	})
	if err != nil {
		return err
	}
	if err := os.Setenv("ORCH_CONFIG", filepath.Join(c.dir, name)); err != nil {
		return err
	}
	if err := clients.SaveCredentials("bench", r, key); err != nil {
		return err
	}
	return clients.UseContext("bench")
}

// command returns the median time of a whole command.
func (c *cluster) command(args ...string) time.Duration {
	return c.median(func() error {
		cmd := exec.CommandContext(c.ctx, c.Orch, args...)
		var errs strings.Builder
		cmd.Stderr = &errs
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("orch %s: %w: %s", strings.Join(args, " "), err, errs.String())
		}
		return nil
	})
}

// median returns the median time of five calls.
func (c *cluster) median(do func() error) time.Duration {
	var all []time.Duration
	for range 5 {
		began := time.Now()
		c.check(do())
		all = append(all, time.Since(began))
	}
	return percentile(all, 50)
}

// percentile returns a percentile, from 0 to 100, or 0 without values.
func percentile(all []time.Duration, p int) time.Duration {
	slices.Sort(all)
	if len(all) == 0 {
		return 0
	}
	return all[(len(all)-1)*p/100]
}
