package spec_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestSourceLine(t *testing.T) {
	assert.Equal(t, "a [31m b c\ufffd d", spec.SourceLine(" a\x1b[31m\r\n\nb\u202ec\xff\x00\u2028d\n"))
	long := spec.SourceLine(strings.Repeat("é", 201))
	assert.Equal(t, strings.Repeat("é", 199)+"…", long)
	assert.Equal(t, long, spec.SourceLine(long))
}

func TestSourceTextIsBounded(t *testing.T) {
	s := &api.Source{Commit: "0", Services: map[string]*api.Source{}}
	for i, commit := range "111112345" {
		s.Services[string(rune('a'+i))] = &api.Source{Commit: string(commit)}
	}
	assert.Equal(t, "a, b, c, 2 more: 1; f: 2; g: 3; 2 more; the rest: 0", spec.SourceText(s))
}
