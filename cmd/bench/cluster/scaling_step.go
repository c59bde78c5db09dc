package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"orch/cmd/internal/testhosts/autoscaled"
	"orch/engine/api"
	"orch/internal/wake"
)

const (
	// Requests per second: before and after the step, and for each task.
	lowRate, highRate, taskRate = 11, 110, 20
	neededTasks                 = (highRate + taskRate - 1) / taskRate
	// How long the low load lasts at least, how long the high one is watched, and how long it may last.
	lowFor, highFor, maxHighFor = 6 * time.Second, 16 * time.Second, 4 * time.Minute
)

// steps measures the response to a tenfold step in load, each round with a new service. The last one is then updated.
func (s *scaler) steps(ctx context.Context) error {
	var decided, reached []time.Duration
	var tally autoscaled.Tally
	var highest int32
	var duringRollout int
	for round := range s.rounds {
		name := fmt.Sprint("step", round+1)
		err := s.underStep(ctx, name, &tally, func(stepped time.Time) error {
			wake.Sleep(ctx, highFor)
			now, err := s.cluster.Await(ctx, serviceID(name), "has the tasks that it needs", hasNeededTasks)
			if err != nil {
				return err
			}
			changes := autoscaled.ChangesSince(now, stepped)
			enough := slices.IndexFunc(changes, func(c *api.ScaleChange) bool { return c.To >= neededTasks })
			if enough < 0 {
				return fmt.Errorf("the count rose before the load did: %v", now.Scale)
			}
			decided = append(decided, changes[0].At.AsTime().Sub(stepped))
			reached = append(reached, changes[enough].At.AsTime().Sub(stepped))
			for _, c := range changes {
				highest = max(highest, c.To)
			}
			if round == s.rounds-1 {
				duringRollout, err = s.changesInRollout(ctx, name)
			}
			return err
		})
		if err = errors.Join(err, s.clear(ctx)); err != nil {
			return err
		}
	}
	s.add("tenfold step in load to the first decision, at worst", short(slices.Max(decided)),
		fmt.Sprintf("%s to the full count", short(slices.Max(reached))), "at most 4s")
	s.add("highest count", fmt.Sprint(highest), fmt.Sprintf("%d needed", neededTasks),
		fmt.Sprint("at most ", 2*neededTasks))
	s.add("changes of the count in a rollout under constant load", fmt.Sprint(duringRollout), "", "0")
	s.addLost("requests lost in the steps and the rollout", &tally)
	return nil
}

func hasNeededTasks(s *autoscaled.Scaling) bool {
	return s.Scale.GetCount() == neededTasks && s.Now.GetReady() == neededTasks
}

// stepService has a short down_after, so that a count that would fall does so while it is watched.
func stepService(name, tag string) string {
	return fmt.Sprintf(`web(%q, autoscale(min = 1, max = 30, requests = %d, down_after = "4s"), env = {"TAG": %q})`,
		name, taskRate, tag)
}

// underStep deploys a service, gives it the low load, and then the high one while do runs.
func (s *scaler) underStep(ctx context.Context, name string, t *autoscaled.Tally, do func(time.Time) error) error {
	if err := s.release(ctx, stepService(name, "one")); err != nil {
		return err
	}
	load := func(ctx context.Context, rate int, lasts time.Duration) {
		s.cluster.Load(ctx, hostname(name), int(float64(rate)*lasts.Seconds()), time.Second/time.Duration(rate), t)
	}
	load(ctx, lowRate, lowFor+rand.N(api.LoadInterval))
	stop := inBackground(ctx, func(ctx context.Context) { load(ctx, highRate, maxHighFor) })
	defer stop()
	return do(time.Now())
}

// changesInRollout updates a service, and returns how often its count changes until well after that.
func (s *scaler) changesInRollout(ctx context.Context, name string) (int, error) {
	started := time.Now()
	if err := s.release(ctx, stepService(name, "two")); err != nil {
		return 0, err
	}
	now, err := s.cluster.AwaitDecisions(ctx, serviceID(name), 5)
	if err != nil {
		return 0, err
	}
	return len(autoscaled.ChangesSince(now, started)), nil
}
