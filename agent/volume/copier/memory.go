package copier

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// memory is what a target keeps between the passes for one folder, so that unchanged files aren't read again on either
// side. It is checked against both folders, so a memory that is lost or out of date only costs time. Its files are
// valid whenever the process is killed. They are never synced, so they are void after a reboot.
type memory struct {
	dir string // empty: nothing is kept
	summary
	records *table[record] // of the last complete pass, by the id of the target's file
	hashes  *spool
	synced  bool // the last pass was complete, so all that it wrote is on disk
}

// The files of a memory.
const (
	recordsFile = "records" // the table, followed by the summary
	hashesFile  = "hashes"
	syncedFile  = "synced" // exists between a complete pass and the next one
)

// summary is the end of recordsFile. Package binary encodes it, so the order of its fields is part of the format.
type summary struct {
	Valid        digest  // hash of the protocol and the boot for which the memory is valid
	Key          hashKey // under which the stored hashes were made
	Slots, Count int64   // of the table
	End, Live    int64   // bytes of the hashes: reserved, and referred to by records
	Last         Stats   // of the pass that saved it, as an estimate for the next
}

// record is what a pass knew about one regular file of the target.
type record struct {
	Target   digest // its stamp when the pass had written it; with another one, the rest is void
	SourceID digest // of the file that it is a copy of
	Source   digest // the stamp of that file, if it was settled when it was read
	Hashes   int64  // offset of the hashes of its blocks, or noHashes if it was cloned
	Room     int64  // how many hashes fit there
}

// noHashes stands for the offset of hashes that aren't stored.
const noHashes = -1

// openMemory begins a pass. It waits for an earlier one with the same folder.
func openMemory(dir string) (*memory, error) {
	m := &memory{dir: dir}
	m.records, m.hashes = newTable[record](m.scratch(), 0), &spool{dir: m.scratch()}
	rand.Read(m.Key[:])
	if dir == "" {
		return m, nil
	}
	if err := m.load(); err != nil {
		m.close()
		return nil, failure("open the copier's memory in", dir, err)
	}
	return m, nil
}

// scratch returns the folder for temporary files.
func (m *memory) scratch() string {
	return cmp.Or(m.dir, os.TempDir())
}

func (m *memory) path(name string) string { return filepath.Join(m.dir, name) }

// lockHashes opens the file of hashes, and waits for its lock, which stands for the whole memory.
func (m *memory) lockHashes() (err error) {
	if err := os.MkdirAll(m.dir, 0o700); err != nil {
		return err
	}
	// Records point into the file of hashes, so they are void without it.
	_, err = os.Stat(m.path(hashesFile))
	if isGone(err) {
		err = m.remove(recordsFile)
	}
	if err != nil {
		return err
	}
	if m.hashes.file, err = os.OpenFile(m.path(hashesFile), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return err
	}
	for err = unix.EINTR; err == unix.EINTR; {
		err = unix.Flock(int(m.hashes.file.Fd()), unix.LOCK_EX)
	}
	return err
}

func (m *memory) load() error {
	if err := m.lockHashes(); err != nil {
		return err
	}
	// The file is removed before this pass writes anything, so that the next one knows if this one was interrupted.
	err := os.Remove(m.path(syncedFile))
	if err != nil && !isGone(err) {
		return err
	}
	m.synced = err == nil
	m.Valid = digestOf(protocol + bootID())
	if !m.loadRecords() {
		m.synced = false
		if err := m.remove(recordsFile); err != nil {
			return err
		}
	}
	m.hashes.end = m.End
	return m.hashes.file.Truncate(m.End) // A pass that failed has left hashes beyond it.
}

// loadRecords reports whether there are records that are worth keeping.
func (m *memory) loadRecords() bool {
	f, err := os.Open(m.path(recordsFile))
	if err != nil {
		return false
	}
	var s summary
	at, err := f.Seek(-int64(binary.Size(s)), io.SeekEnd)
	if err == nil {
		err = binary.Read(f, binary.LittleEndian, &s)
	}
	isIntact := err == nil && s.Valid == m.Valid && at == s.Slots*m.records.slotSize
	// The space of hashes is never reused, so the memory starts over when most belong to files that are gone.
	const toleratedWaste = 1 << 30
	isWasteful := s.End > 4*s.Live+toleratedWaste
	if !isIntact || isWasteful {
		f.Close()
		return false
	}
	m.summary = s
	m.records.spool.file = f
	m.records.slots = s.Slots
	m.records.count = s.Count
	return true
}

func (m *memory) remove(name string) error {
	if err := os.Remove(m.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// save ends a complete pass. The summary comes last, so a file that was cut short is void. live is for
// summary.Live, and synced says that all which the pass has written is on disk.
func (m *memory) save(records *table[record], live int64, stats Stats, synced bool) (err error) {
	if m.dir == "" {
		return nil
	}
	defer func() { err = failure("write the copier's memory in", m.dir, err) }()
	if err := m.remove(recordsFile); err != nil {
		return err
	}
	f, err := os.OpenFile(m.path(recordsFile), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := records.writeTo(f); err != nil {
		return err
	}
	m.Slots = records.slots
	m.Count = records.count
	m.End = m.hashes.end
	m.Live = live
	m.Last = stats
	if err := binary.Write(f, binary.LittleEndian, m.summary); err != nil || !synced {
		return err
	}
	return os.WriteFile(m.path(syncedFile), nil, 0o600)
}

func (m *memory) close() {
	m.records.close()
	m.hashes.close()
}
