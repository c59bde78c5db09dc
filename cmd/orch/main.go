// Command orch is all of orch in one binary: the CLI, the engine and the agent. This package parses the command line;
// the packages beside it have the commands.
package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/orch/cluster"
	"orch/cmd/orch/language"
	"orch/internal/child"
	"orch/playbooks/eval"
)

func main() {
	child.CloseOnExec()
	clients.TakeContextData()
	child.Dispatch(children())
	commandMain()
}

// children returns the table of orch's child processes.
func children() child.Table {
	p := language.Program()
	t := child.Table{
		child.Eval:     p.EvalMain,
		child.Check:    p.CheckMain,
		child.Session:  p.SessionMain,
		child.Strategy: eval.StrategyMain,
		child.Bounded: eval.BoundedMain(func() {
			language.InChild = true
			commandMain()
		}),
	}
	maps.Copy(t, nodeChildren)
	return t
}

// commandMain runs the command in os.Args and exits.
func commandMain() {
	if len(os.Args) > 1 && os.Args[1] == "eval" {
		debug.SetGCPercent(800) // a short process: time matters more than memory
	}
	os.Exit(run(os.Args[1:]))
}

// run runs a command line, prints its error and returns the exit code.
func run(args []string) int {
	root := newRoot()
	ctx, stop := context.Background(), func() {}
	if !language.InChild {
		ctx, stop = interruptible(abortMessage(root, args))
	}
	defer stop()
	root.SetOut(term.To(os.Stdout))
	root.SetErr(term.To(os.Stderr))
	return cli.Execute(ctx, root, args, func(err error) string {
		return clients.Explain(err) + cluster.UnreachableContextHint(err)
	})
}

// abortMessage returns what a command line prints when it is interrupted twice.
func abortMessage(root *cobra.Command, args []string) string {
	if cmd, _, err := root.Find(args); err == nil && cmd.CommandPath() == "orch run" {
		return "interrupted twice: exiting; tasks may still run (`orch down` stops them)"
	}
	return "interrupted twice: exiting without cleaning up"
}

// interruptible returns a context that is canceled by the first SIGINT or SIGTERM. The second one exits the process.
func interruptible(message string) (context.Context, func()) {
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		if _, ok := <-signals; !ok {
			return
		}
		cancel()
		if _, ok := <-signals; ok {
			fmt.Fprintln(os.Stderr, message)
			os.Exit(130)
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		cancel()
	}
}
