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
		switch one := folders[folder]; {
		case c.Kind != api.KindConfig || folder == "":
			all = append(all, proto.CloneOf(c))
		case one == nil:
			folders[folder] = &api.Change{Action: c.Action, Kind: c.Kind, Name: folder + "/*", Origin: c.Origin}
			all = append(all, folders[folder])
		case one.Action != c.Action:
			one.Action = api.ChangeUpdate
		}
	}
	for _, c := range all {
		c.Fields = slices.DeleteFunc(c.Fields, func(f *api.FieldChange) bool {
			name, isConfig := strings.CutPrefix(f.Path, "task.configs[")
			folder, _, _ := strings.Cut(name, "/")
			return isConfig && folders[folder] != nil
		})
	}
	return all
}
