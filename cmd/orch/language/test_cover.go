package language

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"html/template"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"orch/engine/spec"
	"orch/playbooks/eval"
)

// testCoverage is what the tests of a run reached.
type testCoverage struct {
	Files   []eval.CoveredFile   `json:"files"`
	Sources []eval.CoveredSource `json:"sources,omitempty"` // for --cover-html
}

// keepOwn drops the files of the library and of packages.
func (c *testCoverage) keepOwn() {
	isForeign := func(file string) bool { return strings.HasPrefix(file, "@") && strings.Contains(file, "//") }
	c.Files = slices.DeleteFunc(c.Files, func(f eval.CoveredFile) bool { return isForeign(f.File) })
	c.Sources = slices.DeleteFunc(c.Sources, func(f eval.CoveredSource) bool { return isForeign(f.File) })
}

// printCoverage prints the lines of strategies that no test reached. It returns an error text if less than least
// percent were reached.
func printCoverage(cmd *cobra.Command, files []eval.CoveredFile, output string, least float64) string {
	out := cmd.OutOrStdout()
	for i := range files {
		files[i].File = relative(files[i].File)
	}
	// The library counts as reached, or an upgrade of orch could fail the tests of an unchanged playbook.
	judged, how := slices.Clone(files), ""
	for i, f := range judged {
		if spec.IsLibrary(f.File) {
			judged[i].Reached, how = f.Lines, ", counting the library as reached; --cover-own leaves it out"
		}
	}
	percent := eval.Percent(judged)
	switch {
	case output == "json":
		type cover struct {
			Percent float64            `json:"percent"`
			Files   []eval.CoveredFile `json:"files"`
			Judged  float64            `json:"judged_percent"`
		}
		b, _ := json.Marshal(struct {
			Cover cover `json:"cover"`
		}{cover{eval.Percent(files), files, percent}})
		fmt.Fprintln(out, string(b))
	case len(files) == 0:
		fmt.Fprintln(out, "no simulation reached a strategy")
	}
	for _, f := range files {
		if output != "json" {
			fmt.Fprint(out, coverageText(f))
		}
	}
	if least > 0 && output != "json" {
		fmt.Fprintf(out, "--cover-min judges %.1f%% of the lines%s\n", percent, how)
	}
	if percent < least {
		return fmt.Sprintf("orch: the tests reach %.1f%% of the lines of strategies, less than %v%%", percent, least)
	}
	return ""
}

// coverageText returns the coverage of a file and its lines that no test reached.
func coverageText(f eval.CoveredFile) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %d of %d lines, %.0f%%", f.File, f.Reached, f.Lines, f.Percent)
	for i, m := range f.Missed {
		separator := ", "
		if i == 0 {
			separator = "; not reached: "
		}
		b.WriteString(separator + strconv.Itoa(m.From))
		if m.To > m.From {
			b.WriteString("-" + strconv.Itoa(m.To))
		}
	}
	b.WriteString("\n")
	for _, m := range f.Missed {
		for i, line := range m.Text {
			fmt.Fprintf(&b, "%6d  %s\n", m.From+i, line)
		}
	}
	return b.String()
}

// relative returns a path relative to the working directory if the file is below it.
func relative(path string) string {
	here, err := os.Getwd()
	if err != nil || !filepath.IsAbs(path) {
		return path
	}
	if rel, err := filepath.Rel(here, path); err == nil && filepath.IsLocal(rel) {
		return filepath.ToSlash(rel)
	}
	return path
}

// createReport creates the file of a report and its folder, so that a wrong path is reported before the tests run.
func createReport(path string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	return os.Create(path)
}

//go:embed coverage.html
var coverageHTML string

var coverageTemplate = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("coverage").Funcs(template.FuncMap{
		"line": func(i int) int { return i + 1 },
		"percent": func(f eval.CoveredSource) string {
			return fmt.Sprintf("%.0f%%", 100*float64(f.Reached)/float64(max(f.Lines, 1)))
		},
	}).Parse(coverageHTML))
})

// coveragePage is the data of coverage.html.
type coveragePage struct {
	Lines, Reached int
	Files          []eval.CoveredSource
}

// writeCoverage writes the page of --cover-html.
func writeCoverage(out *os.File, sources []eval.CoveredSource) error {
	page := coveragePage{Files: sources}
	for i := range sources {
		sources[i].File = relative(sources[i].File)
		page.Lines += sources[i].Lines
		page.Reached += sources[i].Reached
	}
	err := coverageTemplate().Execute(out, page)
	if err = cmp.Or(err, out.Close()); err != nil {
		return fmt.Errorf("cannot write the coverage: %w", err)
	}
	return nil
}
