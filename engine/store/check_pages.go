package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
)

// A bbolt file is an array of pages (bolt_layout.go). The first two are meta pages, which transactions write in turn.
// The newer one names the list of free pages and the root of a B+ tree, whose values are the buckets. Each bucket is
// another such tree. The check walks all of these, and fails if it reaches a page twice, which also rules out cycles.

// checkPages returns an error if the structure of a bbolt file is damaged. bbolt itself trusts its pages, and not even
// its own check survives all invalid ones: it faults, recurses or allocates without a limit. So this reads the file
// without mapping it.
//
// With one bad meta page, bbolt uses the other one, and may lose a transaction.
func checkPages(path string) (hasBadMetaPage bool, err error) {
	file, err := os.Open(path)
	if err != nil {
		return false, fmt.Errorf("cannot read the raft log: %w", err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return false, fmt.Errorf("cannot read the raft log: %w", err)
	}
	meta, hasBadMetaPage, err := newestMeta(file)
	if err != nil {
		return false, pageError(path, err)
	}
	if meta.version() != boltVersion {
		return false, fmt.Errorf("the raft log %s has bbolt's format %d, this orch reads %d: upgrade orch",
			path, meta.version(), boltVersion)
	}
	count, size := meta.pageCount(), meta.pageSize()
	if count > uint64(info.Size())/size {
		return false, damaged("the raft log %s is truncated (%d of %d bytes)", path, info.Size(), count*size)
	}
	p := &pages{file: file, size: size, used: make([]bool, count)}
	if _, err := p.checkTree(meta.root(), nil, treeOfBuckets); err != nil {
		return false, pageError(path, err)
	}
	if err := p.checkFreelist(meta.freelist()); err != nil {
		return false, pageError(path, err)
	}
	return hasBadMetaPage, nil
}

// pageError turns an error of reading or checking a page into damage, unless the host is to blame.
func pageError(path string, err error) error {
	if isHostError(err) {
		return fmt.Errorf("cannot read the raft log: %w", err)
	}
	return corrupt(path, err)
}

// newestMeta returns the meta that bbolt uses, and whether the other one is invalid.
func newestMeta(file *os.File) (newest boltMeta, hasBadMetaPage bool, err error) {
	valid := 0
	// The first is at the start, and the second after one page. As only a valid meta has the size of pages, this tries
	// each power of two.
	for offset := uint64(0); offset <= maxPageSize && valid < metaPages; offset = max(2*offset, minPageSize) {
		page := make([]byte, pageHeader+metaSize)
		if _, err := file.ReadAt(page, int64(offset)); isHostError(err) {
			return nil, false, err
		}
		meta := boltMeta(page[pageHeader:]) // after any other error, it is invalid
		if !meta.isValidAt(offset) {
			continue
		}
		valid++
		if newest == nil || meta.txid() > newest.txid() {
			newest = meta
		}
	}
	if newest == nil {
		return nil, false, errors.New("it has no valid meta page")
	}
	return newest, valid < metaPages, nil
}

// pages reads the pages of a bbolt file, each at most once.
type pages struct {
	file *os.File
	size uint64
	used []bool // by id
}

// use marks a page as in use.
func (p *pages) use(id uint64) error {
	if id < metaPages || id >= uint64(len(p.used)) || p.used[id] {
		return fmt.Errorf("page %d is out of range or used twice", id)
	}
	p.used[id] = true
	return nil
}

// read returns a page with its overflow pages.
func (p *pages) read(id uint64) (boltPage, error) {
	if err := p.use(id); err != nil {
		return nil, err
	}
	header := make(boltPage, pageHeader)
	if _, err := p.file.ReadAt(header, int64(id*p.size)); err != nil {
		return nil, err
	}
	if header.id() != id {
		return nil, fmt.Errorf("page %d has an invalid header", id)
	}
	overflow := header.overflow()
	for i := range overflow {
		if err := p.use(id + 1 + i); err != nil {
			return nil, err
		}
	}
	page := make([]byte, (1+overflow)*p.size)
	_, err := p.file.ReadAt(page, int64(id*p.size))
	return page, err
}

// treeKind says what the leaves of a tree hold. The log has no nested buckets.
type treeKind int

const (
	treeOfBuckets treeKind = iota // the top tree of the file
	treeOfValues                  // the content of a bucket
)

func invalidPage(id uint64) error { return fmt.Errorf("page %d is invalid", id) }

// checkTree checks a page and those below it, whose keys must not be less than minKey. It returns their greatest key.
func (p *pages) checkTree(id uint64, minKey []byte, tree treeKind) (lastKey []byte, err error) {
	page, err := p.read(id)
	if err != nil {
		return nil, err
	}
	if tree == treeOfValues && page.count() == 0 { // an empty bucket has no page of its own
		return nil, fmt.Errorf("page %d is empty", id)
	}
	return p.checkElements(id, page, minKey, tree)
}

// checkElements is like checkTree for a page that has been read. bbolt writes the keys and values behind the elements,
// in order and without gaps.
func (p *pages) checkElements(id uint64, page boltPage, minKey []byte, tree treeKind) (lastKey []byte, err error) {
	if page.kind() != branchPage && page.kind() != leafPage {
		return nil, invalidPage(id)
	}
	nextKeyAt := pageHeader + page.count()*pageElement
	if nextKeyAt > uint64(len(page)) {
		return nil, invalidPage(id)
	}
	for i := range page.count() {
		e := page.element(i)
		valueAt := e.keyAt + e.keySize
		end := valueAt + e.valueSize
		if e.keyAt != nextKeyAt || e.keySize == 0 || end > uint64(len(page)) {
			return nil, invalidPage(id)
		}
		key, value := page[e.keyAt:valueAt], page[valueAt:end]
		if bytes.Compare(key, minKey) < 0 || bytes.Compare(key, lastKey) <= 0 {
			return nil, invalidPage(id)
		}
		lastKey = key
		nextKeyAt = end

		switch {
		case page.kind() == branchPage:
			lastKey, err = p.checkTree(e.child, key, tree) // the next key must be greater than all keys of this child
		case tree == treeOfBuckets:
			err = p.checkBucket(id, e, value)
		case e.flags != 0: // a plain value has none
			err = invalidPage(id)
		}
		if err != nil {
			return nil, err
		}
	}
	return lastKey, nil
}

// checkBucket checks that an element of the leaf id is a bucket, and checks its content.
func (p *pages) checkBucket(id uint64, e boltElement, value []byte) error {
	if e.flags != bucketElement || len(value) < bucketHeader {
		return invalidPage(id)
	}
	if root := native.Uint64(value); root != 0 {
		_, err := p.checkTree(root, nil, treeOfValues)
		return err
	}
	inline := boltPage(value[bucketHeader:]) // a small bucket has its only leaf in the value
	if len(inline) < pageHeader || inline.kind() != leafPage {
		return invalidPage(id)
	}
	_, err := p.checkElements(id, inline, nil, treeOfValues)
	return err
}

// checkFreelist checks that the free pages are not in use. bbolt would overwrite them.
func (p *pages) checkFreelist(id uint64) error {
	page, err := p.read(id)
	if err != nil {
		return err
	}
	count, ids := page.count(), page[pageHeader:]
	if count == countInBody { // it didn't fit into the header
		count, ids = native.Uint64(ids), ids[8:]
	}
	if page.kind() != freelistPage || count > uint64(len(ids))/8 {
		return invalidPage(id)
	}
	for i := range count {
		if err := p.use(native.Uint64(ids[8*i:])); err != nil {
			return err
		}
	}
	return nil
}
