package language

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/term"
	"orch/playbooks/eval"
)

// explain prints where a value of the stack that a playbook declares came from.
func (in *ParamFlags) explain(cmd *cobra.Command, path, name, output string) error {
	o, err := in.options(cmd, path, &importer{})
	if err != nil {
		return err
	}
	x, err := eval.Explain(cmd.Context(), o, name)
	var invalid *eval.Error
	switch {
	case errors.As(err, &invalid):
		return reportPlaybookError(cmd, err)
	case err != nil:
		return cli.Exit(2, "orch: --explain: "+err.Error())
	case output == "json":
		return cli.PrintJSON(cmd, x)
	case x.Parts != nil:
		return printObject(cmd.OutOrStdout(), x)
	}
	printValue(cmd.OutOrStdout(), x)
	return nil
}

// printValue prints where one value came from.
func printValue(out io.Writer, x *eval.Explanation) {
	fmt.Fprintf(out, "%s = %s\n", x.Name, x.Value)
	if x.Default {
		fmt.Fprintln(out, "  default: nothing sets it")
		if x.Doc != "" {
			fmt.Fprintln(out, "  "+x.Doc)
		}
		return
	}
	fmt.Fprintf(out, "  set at %s\n      %s\n", x.Pos, x.Source)
	printCalls(out, x.Calls)
	for _, p := range x.Params {
		fmt.Fprintf(out, "  by the parameter %s = %s, from %s (%s)\n", p.Name, p.Value, p.From, p.Pos)
	}
}

// printCalls prints the calls that led to a call, the nearest first. The outermost frame is the module itself.
func printCalls(out io.Writer, calls []eval.Frame) {
	for i, call := range slices.Backward(calls) {
		if i < len(calls)-1 {
			fmt.Fprintf(out, "  in %s, called at %s\n", calls[i+1].Function, call.Pos)
		}
	}
}

// printObject prints where each argument of an object came from.
func printObject(out io.Writer, x *eval.Explanation) error {
	fmt.Fprintf(out, "%s is declared at %s\n", x.Name, x.Pos)
	printCalls(out, x.Calls)
	table := term.NewColumns(out)
	for _, part := range x.Parts {
		var from []string
		for _, p := range part.Params {
			from = append(from, fmt.Sprintf("%s (%s)", p.Name, p.From))
		}
		name := strings.TrimPrefix(part.Name, x.Name+".")
		row := []string{"  " + name + " = " + shortened(part.Value), part.Pos}
		if from != nil {
			row = append(row, "parameter "+strings.Join(from, ", "))
		}
		table.Row(row...)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if len(x.Defaults) > 0 {
		fmt.Fprintln(out, "Default, as nothing sets them:")
		printWords(out, x.Defaults)
	}
	return nil
}

// printWords prints words, separated by commas, on lines of at most 80 characters.
func printWords(out io.Writer, words []string) {
	line := " "
	for i, word := range words {
		if i < len(words)-1 {
			word += ","
		}
		if len(line)+1+len(word) > 80 {
			fmt.Fprintln(out, line)
			line = " "
		}
		line += " " + word
	}
	fmt.Fprintln(out, line)
}

// maxValueWidth is how many characters of a value fit into a table.
const maxValueWidth = 60

func shortened(value string) string {
	if r := []rune(value); len(r) > maxValueWidth {
		return string(r[:maxValueWidth-3]) + "..."
	}
	return value
}
