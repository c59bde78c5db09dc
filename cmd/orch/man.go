package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"orch/cmd/internal/cli"
)

func manCommand() *cobra.Command {
	return &cobra.Command{
		Use: "man DIR", Short: "Write the man pages of all commands",
		Long: `Write a man page for each command into a folder, which is created if needed.
With SOURCE_DATE_EPOCH set, the pages are the same at each run.`,
		Example: `  orch man /usr/local/share/man/man1`,
		Args:    cli.Exactly("DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			root := newRoot()
			root.InitDefaultCompletionCmd()
			root.InitDefaultVersionFlag()
			if err := writeManPages(root, args[0]); err != nil {
				return err
			}
			return cli.Report(cmd, nil, "Wrote the man pages. Read them with: man %s", filepath.Join(args[0], "orch.1"))
		},
	}
}

// writeManPages writes the man pages of root and its subcommands, in the format of man(7). cobra/doc could do it, but
// its Markdown parser compiles regular expressions whenever orch starts.
func writeManPages(root *cobra.Command, dir string) error {
	date := time.Now()
	if epoch := os.Getenv("SOURCE_DATE_EPOCH"); epoch != "" {
		seconds, err := strconv.ParseInt(epoch, 10, 64)
		if err != nil {
			return fmt.Errorf("invalid SOURCE_DATE_EPOCH %q: want seconds since 1970", epoch)
		}
		date = time.Unix(seconds, 0).UTC()
	}
	queue := []*cobra.Command{root}
	for len(queue) > 0 {
		cmd := queue[0]
		path := filepath.Join(dir, manName(cmd)+".1")
		if err := os.WriteFile(path, []byte(manPage(cmd, date)), 0o644); err != nil {
			return err
		}
		queue = append(queue[1:], documented(cmd)...)
	}
	return nil
}

// documented returns the subcommands that have a page.
func documented(c *cobra.Command) []*cobra.Command {
	var available []*cobra.Command
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			available = append(available, sub)
		}
	}
	return available
}

func manName(c *cobra.Command) string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }

func manPage(c *cobra.Command, date time.Time) string {
	c.InitDefaultHelpFlag()
	page := fmt.Sprintf(".nh\n.TH %q 1 %q %q orch\n",
		strings.ToUpper(manName(c)), date.Format("Jan 2006"), "orch "+cli.Version)
	related := documented(c)
	if c.HasParent() {
		related = slices.Insert(related, 0, c.Parent())
	}
	var links []string
	for _, r := range related {
		links = append(links, `\fB`+manName(r)+`(1)\fP`)
	}
	for _, section := range [][2]string{
		{"NAME", manName(c) + " - " + manText(strings.TrimPrefix(c.Short, "orch "))},
		{"SYNOPSIS", manText("`" + c.UseLine() + "`")},
		{"DESCRIPTION", manText(cmp.Or(c.Long, c.Short))},
		{"OPTIONS", manFlags(c.NonInheritedFlags())},
		{"OPTIONS INHERITED FROM PARENT COMMANDS", manFlags(c.InheritedFlags())},
		{"EXAMPLE", manText(c.Example)},
		{"SEE ALSO", strings.Join(links, ", ")},
	} {
		if section[1] != "" {
			page += ".SH " + section[0] + "\n" + strings.TrimSuffix(section[1], "\n") + "\n"
		}
	}
	return page
}

func manFlags(flags *pflag.FlagSet) (text string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		names, value := "`--"+f.Name+"`", "="+f.DefValue
		if f.Shorthand != "" {
			names = "`-" + f.Shorthand + "`, " + names
		}
		if f.Value.Type() == "string" {
			value = "=" + strconv.Quote(f.DefValue)
		}
		if f.NoOptDefVal != "" {
			value = "[" + value + "]"
		}
		text += ".TP\n" + manText(names+value) + manText(f.Usage)
	})
	return text
}

// manText returns a help text as roff: indented lines stay as they are, and elsewhere `code` is bold.
func manText(help string) (text string) {
	indented, bold := false, false
	for line := range strings.Lines(help) {
		line = strings.ReplaceAll(strings.TrimRight(line, "\n"), `\`, `\\`)
		wasIndented := indented
		indented = strings.HasPrefix(line, "  ")
		if indented && !wasIndented {
			text += ".EX\n" // starts an example
		} else if wasIndented && !indented {
			text += ".EE\n" // ends it
		}
		for !indented && strings.Contains(line, "`") {
			font := `\fB`
			if bold {
				font = `\fP` // the previous font
			}
			line = strings.Replace(line, "`", font, 1)
			bold = !bold
		}
		switch {
		case line == "":
			line = ".PP"
		case line[0] == '.' || line[0] == '\'': // it would be a request
			line = `\&` + line
		}
		text += line + "\n"
	}
	if indented {
		text += ".EE\n"
	}
	return text
}
