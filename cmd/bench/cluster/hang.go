package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// hang freezes the disk of the first engine, which leads. It has its own hosts, as a loop device would slow other rows.
func hang(ctx context.Context, w *world, binary string, t column) error {
	o, err := newOrch(w, binary)
	if err != nil {
		return err
	}
	if err := errors.Join(w.Hosts[0].OwnDisk(ctx), o.form(ctx), o.deploy(ctx, image1)); err != nil {
		return err
	}
	if lead, err := o.leader(ctx); err != nil || lead != 0 {
		return errors.Join(errors.New("the first engine doesn't lead"), err)
	}
	thaw, err := w.Hosts[0].Freeze()
	if err != nil {
		return err
	}
	started := time.Now()
	err = poll(ctx, time.Minute, 100*time.Millisecond, func(ctx context.Context) (bool, error) {
		err := o.write(ctx, w.Hosts[1], fmt.Sprint("hang-", time.Now().UnixNano()))
		return err == nil, err
	})
	if err == nil {
		t.add(leaderHang, time.Since(started))
	}
	return errors.Join(err, thaw())
}
