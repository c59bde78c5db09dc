package copier

import (
	"encoding/binary"
	"io"
	"math/bits"
	"sync"
)

// table is a hash table in a spool, so that the number of files doesn't decide how much memory a pass needs. V has a
// fixed size in package binary. The table probes linearly and is at most half full. A key of zeros marks a free slot.
type table[V any] struct {
	slotSize int64 // bytes of a key and a value

	mu           sync.Mutex
	spool        *spool
	slots, count int64
	buf          []byte // one slot
}

// newTable returns a table that takes a quarter more than the expected number of keys before it has to grow.
func newTable[V any](scratch string, expected int64) *table[V] {
	slot := len(digest{}) + binary.Size(new(V))
	return &table[V]{
		slotSize: int64(slot), buf: make([]byte, slot),
		spool: &spool{dir: scratch}, slots: max(64, expected*5/2),
	}
}

func (t *table[V]) get(key digest) (v V, ok bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, ok, err = t.find(key); ok {
		_, err = binary.Decode(t.buf[len(key):], binary.LittleEndian, &v)
	}
	return v, ok, err
}

// put stores a value, and reports whether the key had one before.
func (t *table[V]) put(key digest, v V) (known bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.count*2 >= t.slots {
		if err := t.grow(); err != nil {
			return false, err
		}
	}
	offset, known, err := t.find(key)
	if err != nil {
		return false, err
	}
	if !known {
		t.count++
	}
	copy(t.buf, key[:])
	if _, err := binary.Encode(t.buf[len(key):], binary.LittleEndian, v); err != nil {
		return false, err
	}
	return known, t.spool.write(t.buf, offset)
}

// find reads the key's slot, or the free one that it would get, into t.buf.
func (t *table[V]) find(key digest) (offset int64, ok bool, err error) {
	// Keys are uniform hashes, so the high half of this product is a uniform index below t.slots.
	home, _ := bits.Mul64(binary.LittleEndian.Uint64(key[:]), uint64(t.slots))
	for i := int64(home); ; i = (i + 1) % t.slots {
		if err := t.spool.read(t.buf, i*t.slotSize); err != nil {
			return 0, false, err
		}
		if found := digest(t.buf); found == key || found == (digest{}) {
			return i * t.slotSize, found == key, nil
		}
	}
}

func (t *table[V]) grow() error {
	old, size := t.spool, t.slots*t.slotSize
	defer old.close()
	t.spool, t.slots = &spool{dir: old.dir}, t.slots*4
	batch := make([]byte, 64*t.slotSize)
	for at := int64(0); at < size; at += int64(len(batch)) {
		if err := old.read(batch, at); err != nil {
			return err
		}
		for b := batch; len(b) > 0; b = b[t.slotSize:] {
			if digest(b) == (digest{}) {
				continue
			}
			offset, _, err := t.find(digest(b))
			if err == nil {
				err = t.spool.write(b[:t.slotSize], offset)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// writeTo writes all slots. Nothing else may use the table meanwhile.
func (t *table[V]) writeTo(w io.Writer) error {
	buf := make([]byte, chunkSize)
	size := t.slots * t.slotSize
	for at := int64(0); at < size; at += chunkSize {
		part := buf[:min(chunkSize, size-at)]
		if err := t.spool.read(part, at); err != nil {
			return err
		}
		if _, err := w.Write(part); err != nil {
			return err
		}
	}
	return nil
}

func (t *table[V]) close() { t.spool.close() }

// firstNames remembers the first path under which each file with hard links was seen.
type firstNames struct {
	offsets *table[int64]
	paths   *spool
}

func newFirstNames(scratch string) firstNames {
	return firstNames{newTable[int64](scratch, 0), &spool{dir: scratch}}
}

// get returns "" for a file that is seen for the first time.
func (f firstNames) get(n inode) (string, error) {
	if !n.hasLinks() {
		return "", nil
	}
	offset, ok, err := f.offsets.get(n.id())
	if !ok || err != nil {
		return "", err
	}
	path, _, err := f.paths.item(offset)
	return string(path), err
}

func (f firstNames) put(n inode, path string) error {
	if !n.hasLinks() {
		return nil
	}
	offset, err := f.paths.add([]byte(path))
	if err == nil {
		_, err = f.offsets.put(n.id(), offset)
	}
	return err
}

func (f firstNames) close() {
	f.offsets.close()
	f.paths.close()
}
