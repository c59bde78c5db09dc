package compose

// clusterKey names the only cluster that may deploy the project.
const clusterKey = "x-orch-cluster"

// cluster returns the argument `cluster` of stack(), or nil.
func (im *importer) cluster() node {
	if v, isSet := im.model[clusterKey]; isSet {
		return scalar(v)
	}
	return nil
}

// checkClusterKey reports a clusterKey in the mapping at path that would have no effect.
func (im *importer) checkClusterKey(path []string, m map[string]any) {
	v, has := m[clusterKey]
	if !has {
		return
	}
	at := below(path, clusterKey)
	name, _ := v.(string)
	switch {
	case len(path) > 0:
		im.problem(at, "%s belongs at the top of the file", clusterKey)
	case im.options.Module:
		im.problem(at, "%s has no effect in compose(): pass cluster to stack() instead", clusterKey)
	case name == "":
		im.problem(at, "%s must be the name of a cluster", clusterKey)
	}
}
