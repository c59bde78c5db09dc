package transfer

import (
	"context"
	"io"

	"orch/agent/volume/copier"
	"orch/agent/volume/copyjob"
	"orch/internal/child"
)

// Main is the main function of child.Transfer.
func Main([]string) error { return copyjob.Main(runChild) }

func runChild(j job, progress func(copier.Stats)) (stats copier.Stats, err error) {
	if !j.Last {
		copyjob.LowerPriority()
	}
	var stream io.ReadWriteCloser
	if j.Kind != measure && j.Kind != clean {
		if stream, err = copyjob.Stream(); err != nil {
			return stats, err
		}
	}
	return runHere(context.Background(), j, stream, progress)
}

// runProcess is the runner of an agent.
func runProcess(
	ctx context.Context, j job, stream io.ReadWriteCloser, progress func(copier.Stats),
) (copier.Stats, error) {
	call := copyjob.Call{Child: child.Transfer, Kind: j.Kind, Job: j, Stream: stream, Progress: progress}
	return copyjob.Run(ctx, call)
}
