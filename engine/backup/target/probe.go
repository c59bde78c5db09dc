package target

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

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
