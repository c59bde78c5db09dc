package probe

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"orch/engine/api"
)

// exec runs the probe's command in the first of the tasks that can run it. The result is good if
// the exit code is 0. All attempts together have the probe's timeout. line is the last one that
// a good command printed.
func (a *Asker) exec(ctx context.Context, p *api.Probe, tasks []string) (summary, line string, bad error) {
	command := oneLine(strings.Join(p.Command, " "), maxQuote)
	switch {
	case len(p.Command) == 0:
		return "", "", errors.New("it has no command")
	case a.Exec == nil:
		return "", "", errors.New("commands cannot be run in tasks here")
	case len(tasks) == 0:
		return "", "", fmt.Errorf("%s: no task of the new version is ready to run it", command)
	}
	var firstErr error
	for _, task := range tasks {
		code, output, err := a.Exec(ctx, task, p.Command)
		reason := fmt.Sprintf("%s in task %s", command, task)
		switch {
		case err == nil && code == 0:
			return reason + ": exit code 0", lastLine(output), nil
		case err == nil:
			return "", "", errors.New(withDetail(fmt.Sprintf("%s: exit code %d", reason, code), lastLine(output)))
		case ctx.Err() != nil:
			return "", "", errors.New(withDetail(withDetail(reason, whyEnded(ctx).Error()), lastLine(output)))
		case firstErr == nil: // this task couldn't run the command, so the next one is tried
			firstErr = errors.New(withDetail(withDetail(reason, oneLine(err.Error(), maxQuote)), lastLine(output)))
		}
	}
	if len(tasks) > 1 {
		firstErr = fmt.Errorf("%w (none of %d tasks could run it)", firstErr, len(tasks))
	}
	return "", "", firstErr
}
