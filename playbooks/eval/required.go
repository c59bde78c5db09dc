package eval

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"orch/playbooks/packages"
)

// includeRequirements adds to the bundle each orch.mod.star, of the root or of a package in use, that names a version
// of orch. The engine may be older than the command, and checks them again.
func (e *evaluation) includeRequirements() error {
	seen := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(e.read)) {
		pkg, _ := splitID(id)
		id = joinID(pkg, packages.FileName)
		if pkg == "orch" || seen[id] {
			continue
		}
		seen[id] = true
		text, err := e.src.read(id)
		if err != nil {
			continue // the file is optional
		}
		f, _ := packages.Parse(id, text)
		if f == nil || f.Module.Orch == "" {
			continue
		}
		if f.Module.Orch == packages.ExampleOrch { // engines of 0.1.0 would refuse the bundle
			e.warnings = append(e.warnings, Diagnostic{
				Severity: "warning", File: id,
				Message: `orch = "0.9" is ignored, because an early manual showed it as an example`,
				Hint:    `write the oldest version that the module works with, such as "0.1"`,
			})
			continue
		}
		if _, err := e.get(id); err != nil {
			return err
		}
	}
	return nil
}

// checkBundle returns an error if a bundle requires a newer orch. Only new releases are checked: the strategies of a
// stored one are evaluated without a version.
func checkBundle(files bundleSource, p Program) error {
	if p.Version == "" {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(files)) {
		pkg, file := splitID(id)
		if file != packages.FileName {
			continue
		}
		f, _ := packages.Parse(id, files[id])
		if f == nil {
			continue
		}
		name := cmp.Or(pkg, f.Module.Name, "the playbook")
		if err := p.Host().Check(name, packages.Module{Orch: f.Module.Orch}); err != nil {
			return fmt.Errorf("the cluster is too old: %w with `orch upgrade`", err)
		}
	}
	return nil
}
