package localcopy

import (
	"context"
	"errors"
	"fmt"

	"orch/agent/volume/copier"
	"orch/agent/volume/copyjob"
	"orch/internal/bytesize"
	"orch/internal/diskspace"
)

// maxReserve is the most space that a local copy leaves to tasks. On a small disk, it leaves a twentieth.
const maxReserve = 5 << 30

func reserve(d diskspace.Space) uint64 { return min(d.Size/20, maxReserve) }

// plenty is the free space that is ample on a disk of any size. On a small one, a fifth is.
const plenty = 100 << 30

// hasPlenty reports whether a disk has room for copies that nothing needs now.
func hasPlenty(d diskspace.Space) bool { return d.Free >= min(d.Size/5, plenty) }

// noRoom is the error of a pass that would use up the reserve. Another one may succeed once space was freed.
type noRoom struct{ dir, why string }

func (e noRoom) Error() string {
	return "the disk of " + e.dir + " has no room for the snapshot: " + e.why
}

func (e noRoom) Is(target error) bool {
	return target == copyjob.ErrNoRoom || target == copyjob.ErrTransient
}

// isNoRoom reports whether a child process has failed with noRoom.
func isNoRoom(err error) bool { return errors.Is(err, copyjob.ErrNoRoom) }

// perFile is the space that an entry takes besides its data: its inode, its name and the rest of its last block.
const perFile = 4 << 10

// checkRoom fails if making one folder equal to another would use up the reserve.
func checkRoom(ctx context.Context, from, to string) error {
	d, err := diskspace.Of(to)
	if err != nil {
		return err
	}
	cloned := copier.CanClone(from, to)
	space := func(dir string) (uint64, error) {
		s, err := copier.Measure(ctx, dir)
		if cloned { // Clones share all blocks, so only their inodes and names take space.
			return s.Files * perFile / 4, err
		}
		return s.Size + s.Files*perFile, err
	}
	need, err := space(from)
	if err != nil || need+reserve(d) <= d.Free {
		return err
	}
	// The earlier copy is updated in place, so its space counts, as far as it can be measured.
	has, _ := space(to)
	need -= min(need, has)
	if need+reserve(d) <= d.Free {
		return nil
	}
	return noRoom{to, fmt.Sprintf("it needs %s and leaves %s to tasks, but only %s is free",
		format(need), format(reserve(d)), format(d.Free))}
}

func format(bytes uint64) string { return bytesize.Format(int64(bytes)) }

// guardInterval is how many bytes a pass may write between two looks at the free space.
const guardInterval = 2 << 20

// roomGuard ends a pass that reaches the reserve, as the volume or anything else may grow meanwhile.
type roomGuard struct {
	dir  string
	next uint64 // how many bytes the pass may have written before the next look
}

func (g *roomGuard) check(s Stats) error {
	written := s.Sent + s.Files*perFile
	if written < g.next {
		return nil
	}
	g.next = written + guardInterval
	d, err := diskspace.Of(g.dir)
	if err != nil || d.Free >= reserve(d) {
		return err
	}
	return noRoom{g.dir, "the last " + format(reserve(d)) + " is left to tasks"}
}
