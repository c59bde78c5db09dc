package copier

import (
	"encoding/binary"

	"golang.org/x/sys/unix"
)

// maxFileSize is beyond all real files, and keeps sums of offsets from overflowing.
const maxFileSize = 1 << 60

// encoder holds the fields of a frame: numbers as varints, and texts after their length.
type encoder []byte

func (e encoder) number(ns ...int64) encoder {
	for _, n := range ns {
		e = binary.AppendVarint(e, n)
	}
	return e
}

func (e encoder) flag(b bool) encoder {
	if b {
		return e.number(1)
	}
	return e.number(0)
}

func (e encoder) text(s string) encoder { return append(e.number(int64(len(s))), s...) }

func (e encoder) inode(n inode) encoder {
	return e.number(int64(n.dev), int64(n.ino), int64(n.nlink), int64(n.rdev), int64(n.mode), int64(n.uid),
		int64(n.gid), n.size, n.used, n.mtime.sec, n.mtime.nsec, n.ctime.sec, n.ctime.nsec)
}

func (e encoder) attrs(a attrs) encoder {
	e = e.inode(a.inode).text(a.link).number(int64(len(a.xattrs)))
	for name, value := range a.xattrs {
		e = e.text(name).text(value)
	}
	return e
}

// decoder reads what an encoder wrote. After a bad field it returns zeros, and err says so.
type decoder struct {
	rest []byte
	bad  bool
}

func (d *decoder) err() error {
	if d.bad {
		return malformed("a frame has an invalid field")
	}
	return nil
}

func (d *decoder) number() int64 {
	n, size := binary.Varint(d.rest)
	if d.bad || size <= 0 {
		d.bad = true
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

// upTo reads a number from 0 to limit.
func (d *decoder) upTo(limit int64) int64 {
	n := d.number()
	if d.bad || n < 0 || n > limit {
		d.bad = true
		return 0
	}
	return n
}

func (d *decoder) flag() bool { return d.upTo(1) == 1 }

func (d *decoder) text() string {
	size := d.upTo(maxFrame)
	if d.bad || size > int64(len(d.rest)) {
		d.bad = true
		return ""
	}
	s := string(d.rest[:size])
	d.rest = d.rest[size:]
	return s
}

func (d *decoder) inode() inode {
	n := inode{
		dev: uint64(d.number()), ino: uint64(d.number()), nlink: uint64(d.number()), rdev: uint64(d.number()),
		mode: uint32(d.upTo(0xffff)), uid: uint32(d.number()), gid: uint32(d.number()),
		size: d.upTo(maxFileSize), used: d.upTo(maxFileSize),
		mtime: instant{d.number(), d.upTo(1e9 - 1)}, ctime: instant{d.number(), d.upTo(1e9 - 1)},
	}
	switch n.kind() {
	case unix.S_IFREG, unix.S_IFDIR, unix.S_IFLNK, unix.S_IFIFO, unix.S_IFSOCK, unix.S_IFCHR, unix.S_IFBLK:
		return n
	}
	d.bad = true
	return n
}

func (d *decoder) attrs() attrs {
	a := attrs{inode: d.inode(), link: d.text(), xattrs: map[string]string{}}
	for range d.upTo(int64(len(d.rest))) {
		name := d.text()
		a.xattrs[name] = d.text()
	}
	return a
}
