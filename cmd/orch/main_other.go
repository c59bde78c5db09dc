//go:build !linux

package main

// closeOnExec has nothing to do: only a node starts processes that outlive the command.
func closeOnExec() {}

// runNodeChild reports false: agents run on Linux.
func runNodeChild() bool { return false }
