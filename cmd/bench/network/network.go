// Package network compares the data plane of a node with HAProxy and nginx, and measures how
// soon a whole cluster sends requests to a new task. It needs haproxy, nginx and wrk, which
// are packages of Debian.
package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"text/tabwriter"
)

// Config selects the measurements.
type Config struct {
	Orch   string // the binary
	Rounds int    // of which the median counts; default 3
	Only   string // a comma-separated list of "proxy", "compress", "idle", "start" and "convergence"; empty: all
	Out    io.Writer
}

// row is one line of the table.
type row struct{ what, orch, peer, ratio, goal string }

type bench struct {
	Config
	rows []row
}

// Run measures and prints a table.
func Run(ctx context.Context, c Config) error {
	for _, program := range []string{"haproxy", "nginx", "wrk"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("%s is missing: apt-get install haproxy nginx wrk", program)
		}
	}
	c.Rounds = cmp.Or(max(c.Rounds, 0), 3)
	b := &bench{Config: c}
	var all []error
	for _, part := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"proxy", b.proxies}, {"compress", b.compression}, {"idle", b.idle}, {"start", b.start},
		{"convergence", b.convergence},
	} {
		isSelected := c.Only == "" || slices.Contains(strings.Split(c.Only, ","), part.name)
		if !isSelected || ctx.Err() != nil {
			continue
		}
		fmt.Fprintf(os.Stderr, "bench: %s …\n", part.name)
		if err := part.run(ctx); err != nil {
			all = append(all, fmt.Errorf("%s: %w", part.name, err))
		}
	}
	if len(b.rows) == 0 {
		return errors.Join(append(all, ctx.Err(), errors.New("nothing could be measured"))...)
	}
	w := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "WHAT\tORCH\tPEER\tORCH / PEER\tGOAL")
	for _, r := range b.rows {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", r.what, r.orch, r.peer, r.ratio, r.goal)
	}
	return errors.Join(append(all, w.Flush())...)
}

func median(all []float64) float64 {
	slices.Sort(all)
	return all[len(all)/2]
}

// addRatio adds a row that compares two figures, which are both written in format.
func (b *bench) addRatio(what, format string, ours, theirs float64, goal string) {
	b.rows = append(b.rows, row{
		what, fmt.Sprintf(format, ours), fmt.Sprintf(format, theirs), fmt.Sprintf("%.2f", ours/theirs), goal,
	})
}
