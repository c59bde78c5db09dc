package language

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"orch/playbooks/eval"
)

// lintCompose returns the findings in a Compose file: what orch can't carry over, and the warnings of its playbook. It
// prints the other notes.
func lintCompose(cmd *cobra.Command, path string) ([]eval.Diagnostic, error) {
	im := &importer{}
	r, err := (&ParamFlags{}).evaluateHere(cmd, path, im, true)
	if err != nil {
		return nil, err
	}
	found := r.Warnings
	for _, n := range im.todos {
		im.projects.Notes = slices.DeleteFunc(im.projects.Notes, func(text string) bool { return text == n.String() })
		found = append(found, eval.Diagnostic{
			Severity: "warning", File: n.Place.File, Line: n.Place.Line, Col: n.Place.Col, Rule: "compose",
			Message: strings.TrimPrefix(n.Text, "to do: "),
		})
	}
	for i := range found {
		found[i].File = filepath.Join(filepath.Dir(path), found[i].File)
	}
	im.projects.PrintNotes(cmd)
	return found, nil
}
