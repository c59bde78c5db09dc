package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"orch/cmd/internal/term"
)

// Table collects rows and prints them in aligned columns.
type Table struct {
	Header  []string
	Wide    int      // index of the first column that only -o wide shows; 0: all are shown
	Compact *Compact // instead of Wide
	rows    [][]string
}

// Compact says how a table fits 80 columns, or a wider terminal, unless -o wide asks for all of it. It names columns by
// their headers.
type Compact struct {
	Columns []string // those that are shown
	Shorten []string // those of them whose cells may be shortened
	// Notes are columns of sentences. They follow the table on standard error, so that standard output keeps one line
	// for each row. Each starts with NotePrefix and the first cell of its row.
	Notes      []string
	NotePrefix string
}

// Add adds a row.
func (t *Table) Add(cells ...string) { t.rows = append(t.rows, cells) }

// Print prints the table; output is the value of -o.
func (t *Table) Print(cmd *cobra.Command, output string) error {
	if t.Compact != nil && output != "wide" {
		return t.printCompact(cmd)
	}
	columns := term.NewColumns(cmd.OutOrStdout())
	for _, row := range append([][]string{t.Header}, t.rows...) {
		if t.Wide > 0 && output != "wide" {
			row = row[:t.Wide]
		}
		columns.Row(row...)
	}
	return columns.Flush()
}

func (t *Table) printCompact(cmd *cobra.Command) error {
	c, width := t.Compact, max(term.NewPainter(cmd.OutOrStdout()).Width, 80)
	var rows [][]string
	for _, row := range append([][]string{t.Header}, t.rows...) {
		var cells []string
		for _, name := range c.Columns {
			cells = append(cells, row[slices.Index(t.Header, name)])
		}
		rows = append(rows, cells)
	}
	var flexible []int
	for _, name := range c.Shorten {
		flexible = append(flexible, slices.Index(c.Columns, name))
	}
	shortened := term.Fit(rows, flexible, width)
	if err := (&Table{Header: rows[0], rows: rows[1:]}).Print(cmd, "table"); err != nil {
		return err
	}
	notes := ""
	for _, row := range t.rows {
		for _, name := range c.Notes {
			if note := row[slices.Index(t.Header, name)]; note != "" {
				notes += term.Paragraph(c.NotePrefix+row[0]+": "+note, width)
			}
		}
	}
	if shortened {
		notes += "-o wide shows the shortened values in full.\n"
	}
	if notes != "" {
		fmt.Fprint(cmd.ErrOrStderr(), "\n"+notes)
	}
	return nil
}
