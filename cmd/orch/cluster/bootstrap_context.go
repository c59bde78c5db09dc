package cluster

import (
	"cmp"
	"context"
	"encoding/pem"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/bootstrap"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/security/ca"
)

// rehearsalSuffix follows the cluster's name in the name of a rehearsal's context.
const rehearsalSuffix = "-rehearsal"

// Tests replace these.
var (
	dialContext = clients.Dial
	unreached   = clients.Unreached
)

// clusterAt returns the cluster of a saved context, or nil if it doesn't answer.
func clusterAt(ctx context.Context, name string) *api.Cluster {
	c, _ := reachCluster(ctx, name)
	return c
}

// reachCluster is like clusterAt, and also reports whether the request has timed out instead of being refused.
func reachCluster(ctx context.Context, name string) (c *api.Cluster, timedOut bool) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	client, err := dialContext(ctx, name)
	if err != nil {
		return nil, ctx.Err() != nil
	}
	info, err := clients.Call(ctx, client.Info, &api.InfoRequest{})
	if err != nil {
		return nil, ctx.Err() != nil || connect.CodeOf(err) == connect.CodeDeadlineExceeded
	}
	return info.Cluster, false
}

// warnOfOriginal warns if the cluster to restore still answers at a saved context. On a terminal, it also asks.
func (f *bootstrapFlags) warnOfOriginal(cmd *cobra.Command, p *bootstrapProgress) error {
	if f.backup.rehearse {
		return nil
	}
	names, _ := contextsOf(f.backup.clusterID()) // a restore needs no contexts
	for _, name := range names {
		if c := clusterAt(cmd.Context(), name); c != nil && !c.Lineage.GetRehearsal() {
			p.stop()
			fmt.Fprintf(cmd.ErrOrStderr(), "Warning: this cluster still runs at context %s. A restored one writes to "+
				"the same backup targets, and deletes old backups there; to test a restore, use --rehearse.\n", name)
			return cli.Confirm(cmd, f.yes || f.DryRun || cli.Terminal(cmd) == nil, "Restore it anyway?")
		}
	}
	return nil
}

// operatorName returns a name for the operator who runs this command: USER-HOST.
func operatorName() string {
	name := cmp.Or(os.Getenv("USER"), "admin")
	if host, err := os.Hostname(); err == nil {
		host, _, _ = strings.Cut(host, ".")
		name += "-" + strings.ToLower(host)
	}
	return name
}

// selectedContextOf returns the context in use if it reaches the cluster, with a working key or over SSH, or "".
func selectedContextOf(ctx context.Context, cluster *api.Cluster, hosts []*bootstrap.Host) string {
	name, _ := clients.CurrentContext() // without a name, there is nothing to read
	c, err := clients.ReadContext(name)
	if err != nil {
		return ""
	}
	if creds, _ := c.ParseCredentials(); creds.ClusterId != cluster.Id && !isOverSSHTo(c.SSH, hosts) {
		return ""
	}
	if other := clusterAt(ctx, name); other.GetId() != cluster.Id || other.Lineage.GetId() != cluster.Lineage.GetId() {
		return ""
	}
	return name
}

// saveOperator makes sure that the operator has a working context for the cluster, and sets f.context to it. That
// becomes the default, unless another context for the cluster is in use. known is as for chooseContext.
func (f *bootstrapFlags) saveOperator(
	ctx context.Context, cluster *api.Cluster, known []string, sign bootstrap.Sign,
) error {
	selected := selectedContextOf(ctx, cluster, f.Hosts)
	choice := f.chooseContext(ctx, cluster, known)
	f.context = choice.name
	if choice.works {
		if selected != "" && selected != f.context {
			f.context = selected
			return nil
		}
		return f.useContext()
	}

	// The old key is only signed again during a restore, where the context fails because its engines are gone. At other
	// times it may have been revoked, and signing it would make it valid again.
	var oldKey []byte
	if f.Restore != nil {
		oldKey = []byte(choice.oldKey)
	}
	creds, key, err := f.addOperator(ctx, oldKey, sign)
	if err != nil {
		return err
	}
	if err := clients.SaveCredentials(f.context, creds, key); err != nil {
		return err
	}
	if selected != "" {
		f.contextNotes += fmt.Sprintf("Saved context %s. To make it the default: orch context use %[1]s\n", f.context)
		return nil
	}
	return f.useContext()
}

// contextChoice is the name for a cluster's context, and what is saved under that name.
type contextChoice struct {
	name   string
	works  bool   // it has a context for the cluster that needs no new credentials
	oldKey string // the key of a context for the cluster that has stopped working
}

// chooseContext tries NAME, NAME-2 and so on. It skips the contexts of other clusters and of forks that still run, so
// that none of them is overwritten. known has the contexts that list one of the cluster's current engines.
func (f *bootstrapFlags) chooseContext(ctx context.Context, cluster *api.Cluster, known []string) contextChoice {
	base := cluster.Name
	if cluster.Lineage.GetRehearsal() {
		base += rehearsalSuffix
	}
	for n := 1; ; n++ {
		name := numbered(base, n)
		c, err := clients.ReadContext(name)
		if err != nil { // it doesn't exist or is corrupt
			return contextChoice{name: name}
		}
		if creds, err := c.ParseCredentials(); c.SSH != "" || err != nil || creds.ClusterId != cluster.Id {
			continue // the name may belong to another cluster
		}
		other := clusterAt(ctx, name)
		if other == nil {
			// If a firewall is in the way, a new context would fare no better.
			if slices.Contains(known, name) && reachesNoEngine(ctx, name) {
				return contextChoice{name: name, works: true}
			}
			return contextChoice{name: name, oldKey: c.Key}
		}
		if other.Lineage.GetId() == cluster.Lineage.GetId() {
			return contextChoice{name: name, works: true}
		}
		// The context reaches a fork: a cluster with the same id, from which a restore has separated this one.
		if !cluster.Lineage.GetRehearsal() && !other.Lineage.GetRehearsal() {
			f.contextNotes += fmt.Sprintf("Warning: the same cluster still runs at context %s, and both write to its "+
				"backup targets. Remove one with `orch bootstrap --reset`; to test a restore, use --rehearse.\n",
				name)
		}
	}
}

func reachesNoEngine(ctx context.Context, contextName string) bool {
	names, total := unreached(ctx, contextName)
	return len(names) == total
}

// addOperator returns an admin's credentials and their key. After a restore or the loss of a context, this user is an
// operator already, who stays the same with oldKey. Without it, the name gets a number, so that nobody loses access.
func (f *bootstrapFlags) addOperator(
	ctx context.Context, oldKey []byte, sign bootstrap.Sign,
) (*api.OperatorCredentials, []byte, error) {
	name := operatorName()
	// Only the text of the refusal arrives here: it is the output of a command on the host, whose orch may be older.
	isTaken := func(err error) bool { return err != nil && strings.Contains(err.Error(), "exists, with another key") }
	if csr := requestFor(oldKey); csr != nil {
		if creds, err := sign(ctx, name, csr); !isTaken(err) {
			return creds, oldKey, err
		}
	}
	key, csr, err := clients.NewKey()
	if err != nil {
		return nil, nil, err
	}
	for n := 1; ; n++ {
		creds, err := sign(ctx, numbered(name, n), csr)
		if isTaken(err) {
			continue
		}
		// In a rehearsal, the other key is the one that this user has for the real cluster.
		if err == nil && n > 1 && !f.backup.rehearse {
			f.contextNotes += fmt.Sprintf("Added you as operator %s, because %s has another key. If nobody uses that "+
				"key any more, revoke it with `orch operator rm %[2]s`.\n", numbered(name, n), name)
		}
		return creds, key, err
	}
}

// requestFor returns a certificate request for the key of a context, or nil if that isn't usable.
func requestFor(keyPEM []byte) (csr []byte) {
	if block, _ := pem.Decode(keyPEM); block != nil {
		if key, err := ca.ParseKey(block.Bytes); err == nil {
			csr, _ = ca.Request(key)
		}
	}
	return csr
}

// numbered returns NAME, NAME-2, NAME-3 and so on.
func numbered(name string, n int) string {
	if n == 1 {
		return name
	}
	return fmt.Sprintf("%s-%d", name, n)
}

// useContext makes the saved context the default.
func (f *bootstrapFlags) useContext() error {
	note, err := clients.SwitchContext(f.context)
	f.contextNotes += note
	return err
}
