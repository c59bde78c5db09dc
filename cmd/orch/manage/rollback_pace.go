package manage

import (
	"errors"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/engine/api"
)

const paceHelp = `A rollback overtakes any rollout in progress. It replaces tasks by each
service's rollback policy, without the strategy. With --now, all old tasks start
at once where there is room, and get traffic as they become ready.`

// paceFlags are the flags that choose the pace of a rollback.
type paceFlags struct{ now, strategy bool }

func (f *paceFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.now, "now", false, "start all old tasks at once")
	cmd.Flags().BoolVar(&f.strategy, "strategy", false, "run the strategy and jobs of an update")
}

func (f *paceFlags) pace() (string, error) {
	switch {
	case f.now && f.strategy:
		return "", cli.Exit(2, "orch: --now skips the strategy, and --strategy runs it: use one of the two")
	case f.now:
		return api.PaceNow, nil
	case f.strategy:
		return api.PaceStrategy, nil
	}
	return api.PacePolicy, nil
}

// check refuses or warns if the preview of a rollback shows that the cluster is too old for its pace.
func (f *paceFlags) check(cmd *cobra.Command, preview *api.ApplyResponse) error {
	// An older cluster reports no pace, and always runs the strategy.
	if preview.Pace != "" || f.strategy {
		return nil
	}
	if f.now {
		return errors.New("the cluster is too old for --now: leave it out, or upgrade with `orch bootstrap`")
	}
	cmd.PrintErrln("The cluster is too old to skip strategies in a rollback; `orch bootstrap` upgrades it.")
	return nil
}
