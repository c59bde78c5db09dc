package target

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/engine/api"
	"orch/engine/api/repository"
	"orch/engine/state"
	"orch/internal/prose"
	"orch/internal/restic"
)

const (
	// probePassword opens the repository for tests, which only ever has random text. A password from the recovery key
	// would make the remains of a failed attempt block the next one, which has another key.
	probePassword = "orch"

	// By default, an OpenSSH server starts to drop connections while 10 logins are under way (MaxStartups).
	maxReaders = 8

	connectTimeout = 10 * time.Second
	askTimeout     = 4 * time.Minute // nodes give up sooner, and say why
)

// Nodes sends queries to nodes, by their ids. An error that a node has answered with has a method ErrorCode.
type Nodes interface {
	Ask(ctx context.Context, node string, ask *api.Ask) (*api.Answer, error)
	AwaitConnected(ctx context.Context, node string) bool
}

// probe is one test of a target.
type probe struct {
	*Change
	view   state.View
	nodes  Nodes
	writer *api.Node
	result *api.PutBackupTargetResponse
	listed map[string][]restic.Snapshot // the repositories that have been listed, by subject
}

// Test has the node with the id `writer` write an object to the target, all nodes read it, and the writer delete it. It
// also looks at the backups that are there. The response has the nodes and the warnings; ignore it after an error.
func (c *Change) Test(
	ctx context.Context, v state.View, nodes Nodes, writer string,
) (*api.PutBackupTargetResponse, error) {
	p := &probe{
		Change: c, view: v, nodes: nodes, writer: v.Node(writer),
		result: &api.PutBackupTargetResponse{}, listed: map[string][]restic.Snapshot{},
	}
	if p.writer == nil {
		return nil, errors.New("the leader's node is still starting; try again")
	}
	if err := p.checkBackups(ctx); err != nil {
		return nil, err
	}
	access := repository.Access(c.secrets.Access)
	// restic creates a missing S3 bucket when it writes, so this has to be asked first.
	isNewBucket := restic.BucketOf(ctx, c.Target.Url, access).IsMissing
	written, err := p.ask(ctx, p.writer, p.probeRepository(), api.TargetWrite, rand.Text())
	if err == nil && len(written) != 1 {
		err = fmt.Errorf("node %s has not said what it wrote", p.writer.Name)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot write to %s: %w", c.Target.Url, err)
	}
	if isNewBucket {
		p.warnAboutNewBucket(ctx, access)
	}
	readErr := p.readEverywhere(ctx, written[0].ID)
	// The object is deleted even if a node couldn't read it.
	_, deleteErr := p.ask(ctx, p.writer, p.probeRepository(), api.TargetDelete, written[0].ID)
	if readErr != nil {
		return p.result, readErr
	}
	if deleteErr != nil {
		return nil, fmt.Errorf("cannot delete from %s, so old backups would stay forever: %w", c.Target.Url, deleteErr)
	}
	return p.result, nil
}

func (p *probe) warnAboutNewBucket(ctx context.Context, access restic.Access) {
	bucket := restic.BucketOf(ctx, p.Target.Url, access)
	caveat := ""
	if !bucket.IsVersioned {
		caveat = " without versioning, so nothing that is deleted there can be brought back"
	}
	p.warn("the bucket %q didn't exist, and was created%s. If its name is a typo, run `orch backup target rm %s` "+
		"and delete the bucket", bucket.Name, caveat, p.Target.Name)
}

func (p *probe) probeRepository() *api.BackupRepository {
	r := repositoryAt(p.Target.Url, p.secrets, restic.ProbePath)
	r.Password = probePassword
	return r
}

func (p *probe) readEverywhere(ctx context.Context, snapshot string) error {
	nodes := slices.Clone(p.view.Nodes())
	slices.SortFunc(nodes, func(a, b *api.Node) int { return cmp.Compare(a.Name, b.Name) })
	errs := make([]error, len(nodes))
	var readers errgroup.Group
	readers.SetLimit(maxReaders)
	for i, n := range nodes {
		isWriter := n.Id == p.writer.Id // it has just answered, whatever its row says
		switch {
		case !isWriter && n.Status != api.NodeUp:
			errs[i] = errDown
		case !isWriter && n.Facts.GetCommandSet() < state.RecordsVolumes:
			errs[i] = errOld
		default: // whatever its facts say about restic: it may have got it a moment ago
			readers.Go(func() error {
				_, errs[i] = p.ask(ctx, n, p.probeRepository(), api.TargetRead, snapshot)
				return nil
			})
		}
	}
	readers.Wait()
	return p.reportReads(nodes, errs)
}

var (
	errDown = errors.New("the node is down")
	errOld  = errors.New("the node's orch is too old")
)

// reportReads turns the outcome of each node's read into an error or warnings.
func (p *probe) reportReads(nodes []*api.Node, errs []error) error {
	// The names of the nodes that couldn't read the object, by the reason.
	var (
		down, old        []string // they weren't asked
		engines, workers []string // they lack restic
		elsewhere        []string // they see another folder under the same URL
		failed           []string // any other error
		first            error    // of those that have failed
	)
	for i, n := range nodes {
		err := errs[i]
		switch code := errorCode(err); {
		case err == nil:
			p.result.Tested = append(p.result.Tested, n.Name)
		case err == errDown:
			down = append(down, n.Name)
		case err == errOld:
			old = append(old, n.Name)
		case code == api.BackupErrorNoRestic && n.Role == api.RoleEngine:
			engines = append(engines, n.Name)
		case code == api.BackupErrorNoRestic:
			workers = append(workers, n.Name)
		case code == api.BackupErrorNoFolder, code == api.BackupErrorNoRepository, code == api.BackupErrorNoSnapshot:
			elsewhere = append(elsewhere, n.Name)
		default:
			failed = append(failed, n.Name)
			if first == nil {
				first = err
			}
		}
	}
	url := p.Target.Url
	switch {
	case len(engines) > 0:
		return fmt.Errorf("engines back up the cluster's state, but restic is missing on %s: %s",
			names(engines), restic.InstallHint)
	case len(elsewhere) > 0:
		return fmt.Errorf("%s is not the same on all nodes: what %s has written there is missing on %s; "+
			"mount one shared file system on all nodes, or use an sftp: or s3: target that all of them reach",
			url, p.writer.Name, names(elsewhere))
	case len(failed) > 0:
		return fmt.Errorf("cannot read from %s on %s: %w", url, names(failed), first)
	}
	if len(workers) > 0 {
		p.warn("restic is missing on %s, so volumes there can't be backed up: %s", names(workers), restic.InstallHint)
	}
	if len(old) > 0 {
		p.warn("orch is too old for backups on %s; `orch upgrade` upgrades it", names(old))
	}
	if len(down) > 0 {
		p.warn("the target was not tested on nodes that are down: %s; run this command again when they are up",
			names(down))
	}
	return nil
}

// ask has a node do one step, and returns the snapshots in its answer. agent/backup/probe is the other side. content is
// the text to write, or the id of the snapshot to read or delete. A read of "" lists the repository.
func (p *probe) ask(
	ctx context.Context, n *api.Node, r *api.BackupRepository, step, content string,
) (snapshots []restic.Snapshot, err error) {
	connecting, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	p.nodes.AwaitConnected(connecting, n.Id) // if it isn't, Ask says so
	ctx, cancel = context.WithTimeout(ctx, askTimeout)
	defer cancel()
	query := &api.TargetQuery{Repository: r, Step: step, Content: content}
	answer, err := p.nodes.Ask(ctx, n.Id, &api.Ask{What: &api.Ask_Target{Target: query}})
	for _, w := range answer.GetBackupWork() {
		snapshots = append(snapshots, restic.Snapshot{ID: w.Snapshot, Tags: w.Tags})
	}
	return snapshots, err
}

func (p *probe) warn(format string, args ...any) {
	p.result.Warnings = append(p.result.Warnings, fmt.Sprintf(format, args...))
}

// errorCode returns the kind of an error that a node has answered with, or "" for nil.
func errorCode(err error) string {
	if err == nil {
		return ""
	}
	var answered interface{ ErrorCode() string }
	if errors.As(err, &answered) && answered.ErrorCode() != "" {
		return answered.ErrorCode()
	}
	return legacyErrorCode(err.Error())
}

func names(all []string) string { return prose.First(5, all) }
