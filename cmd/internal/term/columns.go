package term

import (
	"bytes"
	"io"
	"strings"
	"text/tabwriter"
)

// columnGap is the number of spaces between two columns.
const columnGap = 2

// Columns prints rows with aligned cells. Tabs and line breaks in a cell can't start another column or row.
type Columns struct {
	out   io.Writer
	table *tabwriter.Writer
	text  bytes.Buffer // as the tabwriter writes each cell by itself
}

// NewColumns returns Columns that print to out when they are flushed.
func NewColumns(out io.Writer) *Columns {
	c := &Columns{out: out}
	c.table = tabwriter.NewWriter(&c.text, 0, 0, columnGap, ' ', 0)
	return c
}

// Row adds a row.
func (c *Columns) Row(cells ...string) {
	lines := make([]string, len(cells))
	for i, cell := range cells {
		lines[i] = Line(cell)
	}
	_, _ = io.WriteString(c.table, strings.Join(lines, "\t")+"\n") // a buffer takes everything
}

// Flush prints the rows.
func (c *Columns) Flush() error {
	_ = c.table.Flush()
	_, err := c.text.WriteTo(c.out)
	return err
}
