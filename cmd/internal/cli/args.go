package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// Exactly accepts as many arguments as there are names. Its errors name the missing argument, unlike those of
// cobra.ExactArgs.
func Exactly(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < len(names):
			return Exit(2, fmt.Sprintf("orch: `%s` needs %s\nUsage: %s",
				cmd.CommandPath(), names[len(args)], cmd.UseLine()))
		case len(args) > len(names):
			return unexpectedArgument(cmd, args[len(names)])
		}
		return nil
	}
}

func unexpectedArgument(cmd *cobra.Command, arg string) error {
	return Exit(2, fmt.Sprintf("orch: `%s` got an unexpected argument %q\nUsage: %s",
		cmd.CommandPath(), arg, cmd.UseLine()))
}

// UpTo accepts at most n arguments.
func UpTo(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > n {
			return unexpectedArgument(cmd, args[n])
		}
		return nil
	}
}

// AtLeastOne accepts one or more arguments; name says what they are.
func AtLeastOne(name string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return Exactly(name)(cmd, args)
		}
		return nil
	}
}

// ServiceArg is a cobra.PositionalArgs that accepts one argument, STACK/SERVICE.
var ServiceArg = IDArg("service", "tick/influxdb")

// IDArg accepts one argument, the id of a kind of object in a stack, such as STACK/JOB.
func IDArg(kind, example string) cobra.PositionalArgs {
	return cobra.MatchAll(Exactly("a "+kind+", STACK/"+strings.ToUpper(kind)),
		func(_ *cobra.Command, args []string) error { return checkID(args[0], kind, example) })
}

// ServiceFirst is a cobra.PositionalArgs that requires the first argument, which must exist, to be STACK/SERVICE.
func ServiceFirst(_ *cobra.Command, args []string) error { return CheckServiceID(args[0]) }

// CheckServiceID returns an error unless id has the form STACK/SERVICE.
func CheckServiceID(id string) error { return checkID(id, "service", "tick/influxdb") }

func checkID(id, kind, example string) error {
	if stack, name, ok := strings.Cut(id, "/"); !ok || stack == "" || name == "" {
		return Exit(2, fmt.Sprintf("orch: %q is not a %s: write STACK/%s, such as %s",
			id, kind, strings.ToUpper(kind), example))
	}
	return nil
}
