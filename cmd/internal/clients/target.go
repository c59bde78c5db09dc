package clients

import (
	"fmt"
	"os"

	"orch/cmd/internal/cli"
	"orch/engine/api"
	"orch/engine/membership/datadir"
)

// Target is the cluster that a command acts on, as far as this machine knows without a connection.
type Target struct {
	Context string // name of a saved context; "": none is used
	Cluster string // its name; "": unknown, or a cluster of this machine alone
	Address string // of its engines, or ssh://[user@]host; "": it is reached on this machine
	Host    string // name of this machine, if the cluster is reached on it
	FromEnv bool   // $ORCH_CONTEXT selected it
}

// CurrentTarget returns the cluster that Connect connects to.
func CurrentTarget() (Target, error) {
	name, err := CurrentContext()
	if err != nil {
		return Target{}, err
	}
	var t Target
	if name == "" {
		if !CanHost() {
			return Target{}, ErrNeedsLinux
		}
		t = LocalTarget()
	} else if t, err = ContextTarget(name); err != nil {
		return Target{}, err
	}
	t.FromEnv = contextFlag == "" && os.Getenv("ORCH_CONTEXT") != ""
	return t, nil
}

// ContextTarget returns the cluster of a saved context, or of the host ssh://[user@]host[:port].
func ContextTarget(name string) (Target, error) {
	c, err := ReadContext(name)
	switch {
	case err != nil:
		return Target{}, err
	case c.SSH == name: // the name is an address, and no context is saved
		return Target{Address: c.SSH}, nil
	case c.SSH != "":
		return Target{Context: name, Address: c.SSH}, nil
	}
	creds, err := c.ParseCredentials()
	if err != nil {
		return Target{}, fmt.Errorf("context %q is corrupt: %w", name, err)
	}
	return EnginesTarget(name, creds.ClusterName, creds.Engines), nil
}

// EnginesTarget returns the cluster that a context reaches through its engines.
func EnginesTarget(context, cluster string, engines []*api.Peer) Target {
	t := Target{Context: context, Cluster: cluster, Address: "an unknown address"}
	if len(engines) > 0 {
		t.Address = engines[0].Address
	}
	if n := len(engineIDs(engines)); n > 1 {
		t.Address += " and " + cli.Counted(n-1, "more engine")
	}
	return t
}

// LocalTarget returns the cluster of this machine, which may not exist yet.
func LocalTarget() Target {
	t := Target{Host: Hostname()}
	if dir, err := DataDir(); err == nil {
		if f, err := datadir.Read(dir); err == nil && !isStandalone(f) {
			t.Cluster = f.Membership().GetClusterName()
		}
	}
	return t
}

// isStandalone reports whether a data folder has no cluster, or one that `orch run` or `orch engine` has created.
func isStandalone(f *datadir.Folder) bool {
	s, err := f.Settings()
	return err == nil && s.Advertise == ""
}

// Hostname returns the name of this machine, for messages.
func Hostname() string {
	name, err := os.Hostname()
	if err != nil {
		return "localhost"
	}
	return name
}

// Line returns the line with which a command names its cluster.
func (t Target) Line() string {
	var text string
	switch {
	case t.Address == "" && t.Cluster == "":
		text = fmt.Sprintf("local, on this machine (%s)", t.Host)
	case t.Address == "":
		text = fmt.Sprintf("%s, through this machine (%s)", t.Cluster, t.Host)
	case t.Cluster == "":
		text = t.Address
	default:
		text = t.Cluster + " at " + t.Address
	}
	if t.Context != "" {
		text += fmt.Sprintf(" (context %s)", t.Context)
	}
	if t.FromEnv {
		text += ", selected by ORCH_CONTEXT"
	}
	return "Cluster: " + text
}

// Place returns a short name of the cluster that can follow the word "on".
func (t Target) Place() string {
	switch {
	case t.Address == "" && t.Cluster == "":
		return fmt.Sprintf("this machine (%s)", t.Host)
	case t.Cluster == "" && t.Context == "":
		return "the cluster at " + t.Address
	case t.Cluster == "":
		return "cluster " + t.Context
	case t.Context == "" || t.Context == t.Cluster:
		return "cluster " + t.Cluster
	}
	return fmt.Sprintf("cluster %s (context %s)", t.Cluster, t.Context) // many clusters have the default name
}
