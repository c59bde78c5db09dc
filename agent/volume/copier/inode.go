package copier

import (
	"crypto/sha256"
	"encoding/binary"
	"time"

	"golang.org/x/sys/unix"
)

// inode is what stat says about a file.
type inode struct {
	dev, ino, nlink, rdev uint64
	mode, uid, gid        uint32
	size                  int64
	used                  int64 // bytes of a regular file without its holes
	mtime, ctime          instant
}

// instant is a time of a file. It has a wider range than nanoseconds in an int64.
type instant struct{ sec, nsec int64 }

func (t instant) time() time.Time { return time.Unix(t.sec, t.nsec) }

func newInode(st *unix.Stat_t) inode {
	n := inode{
		dev: uint64(st.Dev), ino: st.Ino, nlink: uint64(st.Nlink), rdev: uint64(st.Rdev),
		mode: st.Mode, uid: st.Uid, gid: st.Gid, size: st.Size,
	}
	n.mtime.sec, n.mtime.nsec = st.Mtim.Unix()
	n.ctime.sec, n.ctime.nsec = st.Ctim.Unix()
	if n.isRegular() {
		n.used = min(st.Size, st.Blocks*512)
	}
	return n
}

func (n inode) kind() uint32    { return n.mode & unix.S_IFMT }
func (n inode) isDir() bool     { return n.kind() == unix.S_IFDIR }
func (n inode) isRegular() bool { return n.kind() == unix.S_IFREG }
func (n inode) hasLinks() bool  { return n.nlink > 1 && !n.isDir() }

// digest is a hash that stands for an identity or a state. The zero value stands for none.
type digest [16]byte

func digestOf(text string, numbers ...uint64) digest {
	b := make([]byte, 0, 256)
	for _, n := range numbers {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	sum := sha256.Sum256(append(b, text...))
	return digest(sum[:16])
}

// id is the same for all names of a file.
func (n inode) id() digest { return digestOf("", n.dev, n.ino) }

// stamp changes whenever stat shows that the file has changed.
func (n inode) stamp() digest { return n.stampIn("") }

// stampIn returns a stamp that only matches those with the same scope, such as a boot of a host or a path.
func (n inode) stampIn(scope string) digest {
	return digestOf(scope, n.dev, n.ino, n.nlink, uint64(n.mode), uint64(n.uid), uint64(n.gid), uint64(n.size),
		uint64(n.mtime.sec), uint64(n.mtime.nsec), uint64(n.ctime.sec), uint64(n.ctime.nsec))
}
