// Package child starts the running program again as a child process, whose hidden first argument is its Kind. A program
// or test that has such children calls Dispatch at the start of main or TestMain.
//
// Command prepares a child that its parent waits for, and StartDetached starts one that outlives its parent. On Linux,
// a child runs the same version as its parent, even after an upgrade has replaced the program's file. On macOS, it runs
// whichever version is in that file, so a long-running `orch lsp` may get children of a later one.
package child

import (
	"fmt"
	"os"
)

// Kind is the first argument of a child process. At least one more follows it.
type Kind string

// These kinds can outlive an upgrade, so the next version relies on their names, arguments and protocols.
const (
	Shim     Kind = "orch-shim"    // supervises a process task
	Proxy    Kind = "orch-proxy"   // serves a node's published ports, relay and DNS
	Mesh     Kind = "orch-mesh"    // runs a WireGuard device
	Watchdog Kind = "orch-freezer" // freezes tasks, and thaws them even if the agent dies
)

// These kinds do one job for an agent.
const (
	Transfer  Kind = "orch-copier"   // works on a volume's move, import or export
	LocalCopy Kind = "orch-snapshot" // copies a volume on its node
	TaskCopy  Kind = "orch-cp"       // carries out a step of `orch cp`
)

// These kinds run Starlark with limited memory, also on macOS.
const (
	Eval     Kind = "orch-eval-child"     // evaluates a bundle
	Check    Kind = "orch-check-child"    // checks a file that is being edited
	Strategy Kind = "orch-strategy-child" // runs strategies and scaling policies
	Session  Kind = "orch-session-child"  // evaluates the statements of `orch repl`
	Bounded  Kind = "orch-bounded-child"  // runs a whole command
)

// Is reports whether a command line, such as os.Args, belongs to a child of this kind.
func (k Kind) Is(line []string) bool { return len(line) > 2 && line[1] == string(k) }

// Main is the main function of a child. It receives the arguments that follow the kind.
type Main func(args []string) error

// Table lists the children of a program.
type Table map[Kind]Main

// Dispatch returns if this process is none of the table's children. Otherwise it runs the child and exits: with code 0,
// or with code 1 after printing the child's error to standard error.
func Dispatch(t Table) {
	for kind, main := range t {
		if !kind.Is(os.Args) {
			continue
		}
		if err := main(os.Args[2:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
}
