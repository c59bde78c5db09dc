package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/restic"
)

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
		down, tooOld                               []string
		enginesWithoutRestic, workersWithoutRestic []string
		seeOtherFolder                             []string
		failed                                     []string // with any other error
		firstFailure                               error
	)
	for i, n := range nodes {
		err := errs[i]
		switch code := errorCode(err); {
		case err == nil:
			p.result.Tested = append(p.result.Tested, n.Name)
		case err == errDown:
			down = append(down, n.Name)
		case err == errOld:
			tooOld = append(tooOld, n.Name)
		case code == api.BackupErrorNoRestic && n.Role == api.RoleEngine:
			enginesWithoutRestic = append(enginesWithoutRestic, n.Name)
		case code == api.BackupErrorNoRestic:
			workersWithoutRestic = append(workersWithoutRestic, n.Name)
		case code == api.BackupErrorNoFolder, code == api.BackupErrorNoRepository, code == api.BackupErrorNoSnapshot:
			seeOtherFolder = append(seeOtherFolder, n.Name)
		default:
			failed = append(failed, n.Name)
			if firstFailure == nil {
				firstFailure = err
			}
		}
	}
	url := p.Target.Url
	switch {
	case len(enginesWithoutRestic) > 0:
		return fmt.Errorf("engines back up the cluster's state, but restic is missing on %s: %s",
			names(enginesWithoutRestic), restic.InstallHint)
	case len(seeOtherFolder) > 0:
		return fmt.Errorf("%s is not the same on all nodes: what %s has written there is missing on %s; "+
			"mount one shared file system on all nodes, or use an sftp: or s3: target that all of them reach",
			url, p.writer.Name, names(seeOtherFolder))
	case len(failed) > 0:
		return fmt.Errorf("cannot read from %s on %s: %w", url, names(failed), firstFailure)
	}
	if len(workersWithoutRestic) > 0 {
		p.warn("restic is missing on %s, so volumes there can't be backed up: %s",
			names(workersWithoutRestic), restic.InstallHint)
	}
	if len(tooOld) > 0 {
		p.warn("orch is too old for backups on %s; `orch upgrade` upgrades it", names(tooOld))
	}
	if len(down) > 0 {
		p.warn("the target was not tested on nodes that are down: %s; run this command again when they are up",
			names(down))
	}
	return nil
}
