package bootstrap

import (
	"slices"
	"testing"
)

func TestOnlyWhatTheNodeCreatedIsItsOwn(t *testing.T) {
	o := ownership{Clusters: []string{"c1"}, Images: []fetchedImage{
		{Names: []string{"localhost/orch/image:a"}}, {ID: "sha256:1", Names: []string{"redis:7", "app:1"}},
	}}
	got := o.parse(`volume ours c1 local
volume theirs c2 local
volume shared c1 rexray
image localhost/orch/image:a 12
image localhost/orch/image:b 13
image redis:7 sha256:1
image app:1 sha256:2
`)
	want := []remnant{
		{"volume", "ours", true}, {"volume", "theirs", false}, {pluginVolume, "shared", false},
		{"image", "localhost/orch/image:a", true}, {"image", "localhost/orch/image:b", false},
		{"image", "redis:7", true}, {"image", "app:1", false}, // someone has built another under that name
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}
