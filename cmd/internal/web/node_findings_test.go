package web

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/monitor/problem"
)

func TestNodeShowsItsFindings(t *testing.T) {
	about := func(node string, code problem.Code, text string) problem.Finding {
		return problem.Finding{
			Code: code, Severity: problem.Note, Subject: problem.Subject{Kind: problem.KindNode, ID: node},
			About: "node " + node, Problem: text, Advice: "run `orch top`",
		}
	}
	filling := about("n1", problem.CodeDiskFilling, "its disk is filling "+evil)
	elsewhere := about("n2", problem.CodeMemoryShort, "its memory is short")
	cause := elsewhere
	cause.Consequences = []problem.Finding{filling}
	acknowledged := filling
	acknowledged.Acknowledgement = &api.Acknowledgement{}
	down := about("n3", problem.CodeNodeDown, "the doctor finds it down")
	for name, c := range map[string]struct {
		node     string
		findings []problem.Finding
		err      error
		want     []string
	}{
		"only its own": {
			node: "n1", findings: []problem.Finding{filling, elsewhere},
			want: []string{"Its disk is filling", "orch top", "!memory is short", "!It has been down"},
		},
		"one that another finding explains": {
			node: "n1", findings: []problem.Finding{cause}, want: []string{"Its disk is filling", "!memory is short"},
		},
		"acknowledged": {
			node: "n1", findings: []problem.Finding{acknowledged}, want: []string{"acknowledged: disk_filling"},
		},
		"down before the doctor knows": {node: "n3", want: []string{"It has been down"}},
		"down, which is said once": {
			node: "n3", findings: []problem.Finding{down}, want: []string{"doctor finds it down", "!It has been down"},
		},
		"the doctor fails": {node: "n1", err: errors.New("timed out"), want: []string{"checked for problems"}},
	} {
		t.Run(name, func(t *testing.T) {
			s, cs := overviewState(t, newAdminCluster())
			s.watcher.examiner.last = diagnosis{at: time.Now(), findings: c.findings, err: c.err}
			page, err := s.node(c.node, nil)(t.Context(), cs)
			require.NoError(t, err)
			stackPage{T: t}.has(page.Render(), append(c.want, "!<script")...)
		})
	}
}
