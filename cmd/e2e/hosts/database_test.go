package hosts

import (
	"testing"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/cmd/internal/testhosts/database"
	"orch/engine/api"
	"orch/internal/testneed"
)

// PostgreSQL runs under load while it is moved and backed up. `make bench-cluster` tries each fault at each step.
func TestDatabase(t *testing.T) {
	testneed.That(t, "a database", database.Missing())
	w := newHosts(t, testhosts.Options{Docker: true, SSH: true})
	w.Form()
	db, err := database.Start(t.Context(), w.Set, w.Program(), 10)
	e2e.Must(t, err)
	t.Cleanup(db.Close)
	w.parts(
		part{"it moves without losing a row", func(w *world) { w.movesDatabase(db) }},
		part{"it is backed up, verified and restored", func(w *world) { w.restoresDatabase(db) }},
	)
}

// movesDatabase moves the database with and without faults.
func (w *world) movesDatabase(db *database.Database) {
	t := w.T
	from, err := db.Place(t.Context())
	e2e.Must(t, err)
	w.Orch(w.Hosts[0], "volume", "move", database.Volume, from.Others[0].Name)
	if to, err := db.Place(t.Context()); err != nil || to.Host != from.Others[0] {
		t.Fatalf("the volume didn't move from %s: %+v, %v", from.Host.Name, to, err)
	}

	for _, fault := range []database.Fault{
		{Victim: database.Leader, Step: api.VolumeStop},
		{Victim: database.SourceAgent, Step: api.VolumeLastPass},
		{Victim: database.TargetHost, Step: api.VolumeLastPass},
	} {
		after, err := db.Move(t.Context(), fault)
		if err != nil || after.Stopped != nil || after.Lost > 0 || after.Acknowledged == 0 {
			t.Fatalf("%v: %v\n%+v", fault, err, after)
		}
		t.Logf("%v: the move %s %s", fault, after.Operation.Outcome, after.Operation.Reason)
	}
}

// restoresDatabase backs the database up over SFTP, verifies the backup on another host, and restores it.
func (w *world) restoresDatabase(db *database.Database) {
	t := w.T
	testneed.Programs(t, "restic")
	ctx, first := t.Context(), w.Hosts[0]
	at, err := db.Place(ctx)
	e2e.Must(t, err)
	_, err = db.AddTarget(ctx, "far", at.Others[0])
	e2e.Must(t, err)
	e2e.Must(t, db.Declare(ctx, `"far", verify = check`))

	fault := database.Fault{Victim: database.SourceAgent, Step: database.Frozen}
	after, run, err := db.BackUp(ctx, api.ConsistencyPause, fault)
	if err != nil || after.Stopped != nil || after.Lost > 0 || after.Acknowledged == 0 {
		t.Fatalf("%v: %v\n%+v", fault, err, after)
	}
	t.Logf("%v: the backup %s %s", fault, run.Outcome, run.Reason)

	e2e.Must(t, db.Rewind(ctx, func() error {
		verified := w.Orch(first, "backup", "verify", database.Volume)
		e2e.Says(t, verified, "job check-postgres passed")
		if check, err := db.LastRun(ctx, api.RunVerify); err != nil || check.NodeName == at.Host.Name {
			t.Errorf("the backup of %s was verified by %v, %v", at.Host.Name, check, err)
		}
		if _, err := db.Query(ctx, "DROP TABLE written"); err != nil {
			return err
		}
		_, err := db.Orch(ctx, "volume", "restore", database.Volume, "--node", at.Others[1].Name, "--yes")
		return err
	}))
	e2e.Must(t, db.AwaitWrites(ctx, 20))
	if acknowledged, lost, err := db.Lost(ctx); err != nil || lost > 0 {
		t.Errorf("%d of %d rows are lost; %v", lost, acknowledged, err)
	}
	w.Doctor(first).Healed()
}
