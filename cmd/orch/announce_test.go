package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// Whoever adds a command has to decide whether it changes a cluster.
func TestEveryCommandHasAnAnnouncer(t *testing.T) {
	root := newRoot()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	var visit func(cmd *cobra.Command, overridden bool)
	visit = func(cmd *cobra.Command, overridden bool) {
		overridden = overridden || cmd != root && (cmd.PersistentPreRun != nil || cmd.PersistentPreRunE != nil)
		switch a, known := announcerOf(cmd); {
		case cmd.HasSubCommands():
		case !known:
			t.Errorf("`%s` is missing from announcers in announce.go: does it change a cluster?", cmd.CommandPath())
		case a != nil && overridden:
			t.Errorf("`%s` can't name its cluster: its PersistentPreRun replaces the root's", cmd.CommandPath())
		}
		for _, sub := range cmd.Commands() {
			visit(sub, overridden)
		}
	}
	visit(root, false)

	listed := map[string]bool{}
	for _, entry := range announcers {
		for _, path := range entry.paths {
			cmd, _, err := root.Find(strings.Fields(path))
			if path != cobra.ShellCompRequestCmd && (err != nil || cmd.CommandPath() != "orch "+path) {
				t.Errorf("announcers has %q, which is not a command", path)
			}
			if listed[path] {
				t.Errorf("announcers has %q twice", path)
			}
			listed[path] = true
		}
	}
}
