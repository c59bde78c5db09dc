package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"orch/agent/volume/copier"
	"orch/cmd/internal/testhosts"
	"orch/cmd/internal/testhosts/database"
	"orch/internal/bytesize"
	"orch/internal/wake"
)

// copierMemory moves the volume with 20,000 more files, and then with ten times its size and number of files.
func copierMemory(ctx context.Context, o *orch, db *database.Database, f *figures) error {
	const files = 20_000
	var size, count uint64
	for _, times := range []uint64{1, 10} {
		p, err := db.Place(ctx)
		if err != nil {
			return err
		}
		if free, err := copier.Free(o.Dir); err != nil || free < 20*size+gigabyte {
			return errors.Join(err, fmt.Errorf("%s needs %s of free space", o.Dir, bytesize.Format(20*size+gigabyte)))
		}
		dir := filepath.Join(p.Host.Path(p.Dir), fmt.Sprint("ballast", times))
		if err := writeBallast(ctx, dir, max(files, 9*count), 9*size); err != nil {
			return err
		}
		peak, err := peakOf(ctx, o.Hosts, "orch-copier", 100*time.Millisecond, func() error {
			_, err := db.Orch(ctx, "volume", "move", database.Volume, p.Others[0].Name, "--max-stop", "1m")
			return err
		})
		if err == nil {
			p, err = db.Place(ctx)
		}
		if err != nil {
			return err
		}
		passes := p.Operation.GetPasses()
		size, count = passes[0].Size, passes[0].Files
		f.add(fmt.Sprintf("copier's memory, %.1f GB in %d files", float64(size)/gigabyte, count), bytesize.Format(peak),
			fmt.Sprintf("first pass %s, last pass %s", short(passes[0].Took.AsDuration()),
				short(passes[len(passes)-1].Took.AsDuration())), "under 64 MiB")
	}
	return nil
}

// writeBallast fills one folder with small files, of which every tenth is a hard link, and one big file.
func writeBallast(ctx context.Context, dir string, files, size uint64) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	data := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	big, err := os.Create(filepath.Join(dir, "big"))
	if err != nil {
		return err
	}
	for at := uint64(0); at < size && err == nil && ctx.Err() == nil; at += uint64(len(data)) {
		_, err = big.Write(data)
	}
	name := func(i uint64) string { return filepath.Join(dir, fmt.Sprint(i)) }
	for i := uint64(0); i < files && err == nil && ctx.Err() == nil; i++ {
		if i%10 == 9 {
			err = os.Link(name(i-1), name(i))
		} else {
			err = os.WriteFile(name(i), data[:100], 0o644)
		}
	}
	return errors.Join(err, ctx.Err(), big.Sync(), big.Close())
}

// peakOf returns the most resident memory that one of the processes with a name had during do, including the mapped
// pages of the binary.
func peakOf(
	ctx context.Context, hosts []*testhosts.Host, name string, every time.Duration, do func() error,
) (peak uint64, err error) {
	stop := inBackground(ctx, func(ctx context.Context) {
		for ; ctx.Err() == nil; wake.Sleep(ctx, every) {
			for _, h := range hosts {
				pids, _ := h.Processes(name)
				for _, pid := range pids {
					now, _ := peakMemory(pid) // 0 if it has ended
					peak = max(peak, now)
				}
			}
		}
	})
	err = do()
	stop()
	if err == nil && peak == 0 {
		err = fmt.Errorf("no process %s was seen", name)
	}
	return peak, err
}
