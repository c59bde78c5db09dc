package render

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// foldScripts returns changes with one for each folder of the library's scripts, in place of dozens with their code.
func foldScripts(changes []*api.Change) (all []*api.Change) {
	folders := map[string]*api.Change{}
	for _, c := range changes {
		folder := spec.ScriptFolder(c.Name, c.Origin)
		if c.Kind != api.KindConfig || folder == "" {
			all = append(all, proto.CloneOf(c)) // a copy, because its fields are filtered below
			continue
		}
		folded := folders[folder]
		if folded == nil {
			folders[folder] = &api.Change{Action: c.Action, Kind: c.Kind, Name: folder + "/*", Origin: c.Origin}
			all = append(all, folders[folder])
		} else if folded.Action != c.Action {
			folded.Action = api.ChangeUpdate // for example, one script is added and another is removed
		}
	}
	// A service that mounts the scripts would list each of them again, as a changed field.
	for _, c := range all {
		c.Fields = slices.DeleteFunc(c.Fields, func(f *api.FieldChange) bool {
			name, isConfig := strings.CutPrefix(f.Path, "task.configs[")
			folder, _, _ := strings.Cut(name, "/")
			return isConfig && folders[folder] != nil
		})
	}
	return all
}
