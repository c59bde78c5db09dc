package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/state"
)

// Logs sends the log lines of a stack, a service, a job's newest run, a slot or a task, or the access logs of a stack
// or a service, sorted by time. It includes removed tasks whose logs the nodes have archived, and with `follow`, tasks
// that are created later.
func (s *Server) Logs(
	ctx context.Context, r *connect.Request[api.LogsRequest], out *connect.ServerStream[api.LogBatch],
) error {
	v, m := s.Store.View(), r.Msg
	if err := checkFilter(m); err != nil {
		return connect.NewError(connect.CodeInvalidArgument, err)
	}
	onlyNode := ""
	if m.Node != "" {
		n, err := findNode(v, m.Node)
		if err != nil {
			return err
		}
		onlyNode = n.Id
	}
	if m.Access {
		if err := checkLogSubject(v, m); err != nil {
			return err
		}
		return s.sendAccessLogs(ctx, m, onlyNode, out.Send)
	}
	m, send := resolveSidecarLogs(v, m, out.Send)
	return s.sendTaskLogs(ctx, v, m, onlyNode, send)
}

// sendTaskLogs sends the logs of a request's tasks, from the node with the id onlyNode, or from all.
func (s *Server) sendTaskLogs(
	ctx context.Context, v state.View, m *api.LogsRequest, onlyNode string, send func(*api.LogBatch) error,
) error {
	listed, silentNodes := s.listLogs(ctx, v, m, onlyNode)
	if len(listed) > 0 {
		v = s.Store.View() // the nodes may have listed tasks that are newer than the first view
	}
	archive := newArchiveSearch(m, removedTasks(v, m, listed), silentNodes)

	// What the request names needn't exist any more if an archive has its logs.
	var subjectErr error
	if len(archive.tasks) == 0 {
		subjectErr = checkLogSubject(v, m)
	}
	// "There is no such task" could be wrong, because its log may be on a node that didn't answer.
	isUnknownTask := connect.CodeOf(subjectErr) == connect.CodeNotFound && (m.Task != "" || namesSlot(m))
	if isUnknownTask && len(silentNodes) > 0 {
		return connect.NewError(connect.CodeNotFound,
			fmt.Errorf("cannot find a log of %q: %s, and may have it", logSubject(m), describeSilence(silentNodes)))
	}
	// The warning precedes the error for a missing service, whose logs may be on a silent node, too.
	if len(archive.warnings) > 0 {
		if err := send(&api.LogBatch{Error: strings.Join(archive.warnings, "; ")}); err != nil {
			return err
		}
	}
	if subjectErr != nil {
		return subjectErr
	}

	logs := newLogMerger(ctx, m)
	defer logs.close()
	reader := taskLogReader{server: s, request: m, onlyNode: onlyNode, logs: logs, seen: map[taskKey]bool{}}
	return reader.run(ctx, v, archive.tasks, send)
}

// checkFilter returns what is wrong with the filter of a request.
func checkFilter(m *api.LogsRequest) error {
	levels := []string{"", api.LevelDebug, api.LevelInfo, api.LevelWarn, api.LevelError}
	switch f := m.Filter; {
	case !slices.Contains(levels, f.GetLevel()):
		return fmt.Errorf("%q is not a level: use debug, info, warn or error", f.Level)
	case f.GetLevel() != "" && m.Access:
		return errors.New("access logs have no levels")
	case f.GetUntil() != nil && m.Follow:
		if f.Until.AsTime().After(time.Now()) {
			return errors.New("cannot follow new lines up to an end time: use either --follow or --until")
		}
		return errors.New("cannot follow new lines when the end time is in the past")
	}
	if _, err := regexp.Compile(m.Filter.GetGrep()); err != nil {
		return fmt.Errorf("cannot search for %q: %w", m.Filter.Grep, err)
	}
	return nil
}
