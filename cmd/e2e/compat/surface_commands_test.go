package compat

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/orch/cluster"
	"orch/cmd/orch/deploy"
	"orch/cmd/orch/inside"
	"orch/cmd/orch/language"
	"orch/cmd/orch/manage"
)

// output returns what the binary prints for a command that needs no cluster.
func (s subject) output(t *testing.T, args ...string) string {
	cmd := e2e.Command(t, s.binary, args...)
	cmd.Env = []string{}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "orch %s: %s", args, out)
	return string(out)
}

// hidden are the commands that no help lists, but that other versions of orch run.
var hidden = [][]string{{"host"}, {"ui", "serve"}}

var (
	flagLine    = regexp.MustCompile(`(?m)^ +(?:-(\w), )?--([\w-]+)( \S+)?  (.*(?:\n {10,}.*)*)`)
	flagDefault = regexp.MustCompile(`\(default (".*"|\S+)\)$`)
	commandLine = regexp.MustCompile(`(?m)^  ([a-z][\w-]*) +[A-Z]`)
	examples    = regexp.MustCompile(`Examples:\n(.+\n)*`)
)

// help returns the help of a command. For the commands of the groups, it saves starting the binary.
func (s subject) help(t *testing.T, groups *cobra.Command, path []string) string {
	if c, rest, err := groups.Find(path); err == nil && len(rest) == 0 && c != groups && s.root == e2e.Root {
		c.InitDefaultHelpFlag()
		return "\n" + strings.ReplaceAll(c.UsageString(), "[=true|false]", "") // which orch's help leaves out
	}
	if len(path) == 0 { // --help lists only the common commands, except in 5521930
		if all, _ := e2e.Command(t, s.binary, "help", "all").Output(); strings.Contains(string(all), "\nUsage:") {
			return string(all)
		}
	}
	return s.output(t, append(slices.Clone(path), "--help")...)
}

// listCommands lists the commands and their flags with the defaults, as their help shows them.
func listCommands(t *testing.T, s subject, out surface) {
	groups := &cobra.Command{Use: "orch"}
	groups.AddCommand(slices.Concat(
		deploy.Commands(), manage.Commands(), inside.Commands(), cluster.Commands(),
		language.Commands(deploy.PrintPlan),
	)...)
	var walk func(path []string)
	walk = func(path []string) {
		name := strings.Join(append([]string{"orch"}, path...), " ")
		_, usage, _ := strings.Cut(s.help(t, groups, path), "\nUsage:\n  ")
		if !strings.HasPrefix(usage, name+" ") { // a parent's help, or one without flags
			return
		}
		out.add("%s", name)
		commands, flags, _ := strings.Cut(examples.ReplaceAllString(usage, ""), "\nFlags:\n")
		for _, m := range flagLine.FindAllStringSubmatch(flags, -1) {
			short, long, hasValue := m[1], m[2], m[3] != ""
			if len(path) > 0 && (long == "help" || long == "context") { // all have them
				continue
			}
			if hasValue {
				long += " VALUE"
			}
			out.add("%s --%s", name, long)
			value := "nothing"
			if found := flagDefault.FindStringSubmatch(strings.Join(strings.Fields(m[4]), " ")); found != nil {
				value = found[1]
			}
			out.add("%s --%s defaults to %s", name, long, value)
			if short != "" {
				out.add("%s -%s is --%s", name, short, long)
			}
		}
		for _, m := range commandLine.FindAllStringSubmatch(commands, -1) {
			if m[1] != "orch" {
				out.add("%s %s", name, m[1])
				walk(append(slices.Clone(path), m[1]))
			}
		}
	}
	walk(nil)
	for _, path := range hidden {
		walk(path)
	}
}
