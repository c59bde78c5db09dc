package analysis

import (
	"strings"
	"testing"
)

// emptyModules loads every module as one that declares nothing.
type emptyModules struct{}

func (emptyModules) Load(_ *Doc, ref string) *Doc { return New(ref, "", nil) }
func (emptyModules) Refs(*Doc) []string           { return nil }

func TestHoverOfNameThatItsModuleLacks(t *testing.T) {
	const load = `load("./lib.star", "missing")`
	d := New("web.star", load+"\nmissing()\n", emptyModules{})
	if text, _ := Hover(d, d.Offset(2, 2)); !strings.Contains(text, load) {
		t.Errorf("got %q, want the load statement", text)
	}
}
