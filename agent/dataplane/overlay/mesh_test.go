package overlay

import (
	"log/slog"
	"testing"
	"testing/synctest"

	"orch/engine/api"
)

// hanging is a mesh whose Set returns once the channel is closed.
type hanging chan struct{}

func (hanging) Device() string { return "orchw0" }

func (h hanging) Set(string, string, []*api.MeshPeer) error {
	<-h
	return nil
}

// A mesh that hangs delays neither the start of tasks nor the other methods.
func TestMeshHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mesh := make(hanging)
		o := &Overlay{Mesh: mesh, Logger: slog.New(slog.DiscardHandler)}
		done := make(chan struct{})
		go func() {
			defer close(done)
			peers := []*api.MeshPeer{{Key: "k", Address: "10.192.0.2"}}
			o.Overlay(&api.Overlay{MeshAddress: "10.192.0.1", Peers: peers})
		}()
		synctest.Wait()
		o.Attach(7)
		if n := len(o.Errors()); n > 0 || o.HasPeer("10.192.0.2") {
			t.Errorf("%d errors, and the mesh is up", n)
		}
		close(mesh)
		<-done
		if !o.HasPeer("10.192.0.2") {
			t.Error("the mesh isn't up")
		}
	})
}
