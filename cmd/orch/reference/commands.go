package reference

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"orch/cmd/internal/cli"
)

// Commands returns the page about root and all commands below it that aren't hidden.
func Commands(root *cobra.Command) string {
	p := &page{firstIn: map[string]string{}}
	p.block("# Command reference")
	p.text(root.Long)
	p.block("`orch help COMMAND` shows the same texts as this page. All commands accept `--help` and these flags:")
	p.flags("Command reference", root.PersistentFlags())
	var all []*cobra.Command
	for _, group := range append(root.Groups(), &cobra.Group{Title: "Other commands"}) {
		members := slices.DeleteFunc(subcommands(root), func(c *cobra.Command) bool { return c.GroupID != group.ID })
		p.block("**%s**", strings.TrimSuffix(group.Title, ":"))
		p.list(members)
		all = append(all, members...)
	}
	for _, c := range all {
		p.command(c, "##")
	}
	return p.done()
}

func subcommands(c *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(c.Commands()), func(c *cobra.Command) bool { return c.Hidden })
}

// command adds the sections of a command and its subcommands. level starts its heading.
func (p *page) command(c *cobra.Command, level string) {
	p.block("%s %s", level, c.CommandPath())
	p.text(cmp.Or(c.Long, c.Short+"."))
	if !c.HasAvailableSubCommands() {
		p.code("text", c.UseLine())
	}
	if len(c.Aliases) > 0 {
		p.block("Aliases: `%s`", strings.Join(c.Aliases, "`, `"))
	}
	p.flags(c.CommandPath(), c.NonInheritedFlags())
	if c.Example != "" {
		p.block("Examples:")
		p.code("sh", c.Example)
	}
	if c.CommandPath() == "orch swarm" { // its help is this table
		var rows [][]string
		for _, row := range cli.DockerCommands {
			rows = append(rows, []string{"`docker " + row[0] + "`", "`" + row[1] + "`"})
		}
		p.table([]string{"Docker", "orch"}, rows)
	}
	var links []string
	for _, sub := range subcommands(c) {
		links = append(links, link("`"+sub.Name()+"`", sub.CommandPath()))
	}
	if links != nil {
		p.block("Commands: %s.", strings.Join(links, ", "))
	}
	for _, sub := range subcommands(c) {
		p.command(sub, "###")
	}
}

// list adds a table with links to commands.
func (p *page) list(commands []*cobra.Command) {
	var rows [][]string
	for _, c := range commands {
		rows = append(rows, []string{link("`"+c.CommandPath()+"`", c.CommandPath()), inline(c.Short)})
	}
	p.table([]string{"Command", "Description"}, rows)
}

// flags adds a table of flags.
func (p *page) flags(heading string, flags *pflag.FlagSet) {
	var rows [][]string
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" {
			return
		}
		value, usage := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + value)
		if value != "" && f.NoOptDefVal != "" {
			name = "--" + f.Name + "[=" + value + "]"
		}
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		usage = inline(usage)
		if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
			usage += " (default `" + f.DefValue + "`)"
		}
		rows = append(rows, []string{"`" + name + "`", usage})
	})
	p.options(heading, []string{"Flag", "Description"}, rows)
}
