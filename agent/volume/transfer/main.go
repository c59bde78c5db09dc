package transfer

import (
	"context"
	"io"

	"orch/agent/volume/copier"
	"orch/agent/volume/copyjob"
)

// arg is the hidden first argument of a child process.
const arg = "orch-copier"

// Is reports whether a program called with args (os.Args) should run as a child process of this package.
func Is(args []string) bool { return copyjob.Is(args, arg) }

// Main runs a child process and does not return. A program that uses Node must call it first in main if Is returns
// true.
func Main() { copyjob.Main(runChild) }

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
	return copyjob.Run(ctx, copyjob.Call{Name: arg, Kind: j.Kind, Job: j, Stream: stream, Progress: progress})
}
