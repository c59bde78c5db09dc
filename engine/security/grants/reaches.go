package grants

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
	"orch/engine/security/confine"
	"orch/engine/state"
)

// Matches reports whether one of the patterns of a holder matches a stack. Unlike with access.Covers, an empty list
// matches none.
func Matches(patterns []string, stack string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { ok, _ := path.Match(pattern, stack); return ok })
}

// Reaches returns what a stack reaches in a cluster, whose routes and engines may have other ports than the usual ones.
// It leaves out the registries for which an admin has given the stack a login.
func Reaches(v state.View, s *api.StackSpec) []*api.Reach {
	routes := v.RouteSettings()
	reserved := []uint32{routes.GetHttpPort(), routes.GetHttpsPort()}
	for _, n := range v.Nodes() {
		text := n.EngineAddress[strings.LastIndex(n.EngineAddress, ":")+1:]
		if port, err := strconv.ParseUint(text, 10, 16); err == nil { // the relay and the mesh have the next two
			reserved = append(reserved, uint32(port), uint32(port)+1, uint32(port)+2)
		}
	}
	return slices.DeleteFunc(confine.Reaches(s, reserved...), func(r *api.Reach) bool {
		host, isRegistry := strings.CutPrefix(r.Grant, confine.Registry)
		return isRegistry && hasLogin(v, s.Name, host)
	})
}
