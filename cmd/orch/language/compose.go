package language

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"orch/cmd/internal/cli"
	"orch/internal/sizelimit"
	"orch/playbooks/compose"
	"orch/playbooks/eval"
)

// IsCompose reports whether a file is a Compose file instead of a playbook.
func IsCompose(path string) bool {
	return slices.Contains([]string{".yml", ".yaml"}, strings.ToLower(filepath.Ext(path)))
}

// composeError returns the errors of a Compose project like those of a playbook, with their lines.
func composeError(dir string, err error) error {
	var all *compose.Error
	if !errors.As(err, &all) {
		return err
	}
	out := &eval.Error{}
	for _, p := range all.Problems {
		d := eval.Diagnostic{
			Severity: "error", File: p.Place.File, Line: p.Place.Line, Col: p.Place.Col, Message: p.Text,
		}
		d.Source = sourceLine(filepath.Join(dir, p.Place.File), p.Place.Line)
		out.Diagnostics = append(out.Diagnostics, d)
	}
	return out
}

// showSources adds the lines of the Compose files to errors of the playbook that they became.
func showSources(dir string, err error) {
	if all, ok := errors.AsType[*eval.Error](err); ok {
		for i := range all.Diagnostics {
			if d := &all.Diagnostics[i]; d.Source == "" && d.File != "" {
				d.Source = sourceLine(filepath.Join(dir, d.File), d.Line)
			}
		}
	}
}

// sourceLine returns a line of a file, or "". A password with a special character is a common cause of invalid YAML, so
// no line is quoted for a log.
func sourceLine(file string, line int) string {
	if !cli.IsPrivateTerminal(os.Stderr) {
		return ""
	}
	text, err := sizelimit.Text.ReadText(file)
	lines := strings.Split(string(text), "\n")
	if err != nil || line < 1 || line > len(lines) {
		return ""
	}
	return strings.TrimRight(lines[line-1], " ")
}

// paramsOf returns the params of a playbook or of a Compose file.
func paramsOf(ctx context.Context, path string, s Selection) ([]eval.Param, error) {
	if !s.isCompose(path) {
		return eval.Params(path, Program())
	}
	p, err := (&importer{}).read(ctx, ProjectFile{Path: path, Selection: s})
	if err != nil {
		return nil, err
	}
	all, err := eval.ParamsOfText(path, p.Text)
	for _, name := range p.Variables {
		all = append(all, eval.Param{Name: name, Type: "string", Doc: "A variable that releases don't record"})
	}
	return all, err
}
