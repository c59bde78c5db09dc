package store

import (
	"encoding/binary"
	"hash/fnv"
)

// The layout of a bbolt file, from go.etcd.io/bbolt/internal/common: page.go, meta.go and bucket.go. Numbers have the
// byte order of the machine.
const (
	pageHeader   = 16 // id (8 bytes), flags (2), count (2), overflow (4)
	pageElement  = 16 // branch: pos (4), key size (4), child (8); leaf: flags, pos, key size, value size (4 each)
	bucketHeader = 16 // root (8), sequence (8); if root is 0, the bucket's only page follows
	metaSize     = 64 // magic, version, page size, flags (4 each); root (16); freelist, pages, txid, sum (8 each)

	branchPage, leafPage, freelistPage = 0x01, 0x02, 0x10
	bucketElement                      = 0x01
	boltMagic, boltVersion             = 0xED0CDAED, 2

	minPageSize, maxPageSize = 1 << 10, 64 << 10
	metaPages                = 2      // they have the ids 0 and 1
	countInBody              = 0xFFFF // as the count of a freelist: the real one precedes the ids
)

var native = binary.NativeEndian

// boltPage is a page with its overflow pages. It has at least a header.
type boltPage []byte

func (p boltPage) id() uint64       { return native.Uint64(p) }
func (p boltPage) kind() uint16     { return native.Uint16(p[8:]) }
func (p boltPage) count() uint64    { return uint64(native.Uint16(p[10:])) }
func (p boltPage) overflow() uint64 { return uint64(native.Uint32(p[12:])) }

// boltElement describes a key of a page. The value directly follows the key.
type boltElement struct {
	keyAt, keySize   uint64 // keyAt counts from the start of the page
	flags, valueSize uint64 // in a leaf
	child            uint64 // in a branch: id of a page
}

// element decodes element i of a branch or a leaf, which must be within the page.
func (p boltPage) element(i uint64) boltElement {
	at := pageHeader + i*pageElement
	field := func(n uint64) uint64 { return uint64(native.Uint32(p[at+4*n:])) }
	if p.kind() == branchPage {
		return boltElement{keyAt: at + field(0), keySize: field(1), child: native.Uint64(p[at+8:])}
	}
	return boltElement{flags: field(0), keyAt: at + field(1), keySize: field(2), valueSize: field(3)}
}

// boltMeta is what follows the header of a meta page.
type boltMeta []byte

func (m boltMeta) magic() uint32     { return native.Uint32(m) }
func (m boltMeta) version() uint32   { return native.Uint32(m[4:]) }
func (m boltMeta) pageSize() uint64  { return uint64(native.Uint32(m[8:])) }
func (m boltMeta) root() uint64      { return native.Uint64(m[16:]) }
func (m boltMeta) freelist() uint64  { return native.Uint64(m[32:]) }
func (m boltMeta) pageCount() uint64 { return native.Uint64(m[40:]) }
func (m boltMeta) txid() uint64      { return native.Uint64(m[48:]) }
func (m boltMeta) checksum() uint64  { return native.Uint64(m[56:]) }

// isValidAt reports whether m is intact, and belongs at this offset of the file, as its first or second page.
func (m boltMeta) isValidAt(offset uint64) bool {
	sum := fnv.New64a()
	sum.Write(m[:metaSize-8])
	if m.magic() != boltMagic || m.checksum() != sum.Sum64() || m.pageSize() < minPageSize {
		return false
	}
	return offset == 0 || offset == m.pageSize()
}
