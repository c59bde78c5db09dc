package history

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
)

// day is a day in UTC, counted from 1970. Each has a folder.
type day uint32

const intervalsPerDay = uint32(24 * 60 * 60 / intervalSeconds)

func dayOf(interval uint32) day { return day(interval / intervalsPerDay) }

func (d day) start() time.Time { return startOf(uint32(d) * intervalsPerDay) }

func (s *Store) folderOf(d day) string {
	return filepath.Join(s.cfg.Dir, d.start().UTC().Format(time.DateOnly))
}

// days returns the days that have a folder, oldest first.
func (s *Store) days() (all []day, err error) {
	names, err := listFolder(s.cfg.Dir)
	for _, name := range names {
		if date, err := time.Parse(time.DateOnly, name); err == nil && date.Unix() >= 0 {
			all = append(all, dayOf(intervalAt(date)))
		}
	}
	return all, err
}

// listFolder returns the sorted names in a folder, which needn't exist.
func listFolder(path string) (names []string, err error) {
	entries, err := os.ReadDir(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

// hostFile has the api.HostPoint records of a day.
const hostFile = "host"

// series is a service in one life of its stack. It has a file of api.VersionHistory records for each day.
type series struct {
	service      string // id
	stackCreated int64  // as in Version
}

func (s series) stack() string {
	stack, _, _ := strings.Cut(s.service, "/")
	return stack
}

// fileName returns a name such as "shop.web.1767225600000000000". Names of stacks and services have no dots.
func (s series) fileName() string {
	return fmt.Sprintf("%s.%d", strings.ReplaceAll(s.service, "/", "."), s.stackCreated)
}

func parseFileName(name string) (s series, isSeries bool) {
	parts := strings.Split(name, ".")
	if len(parts) != 3 {
		return series{}, false
	}
	created, err := strconv.ParseInt(parts[2], 10, 64)
	return series{parts[0] + "/" + parts[1], created}, err == nil
}

const checksumSize = 4

// encode returns a record as it is stored: its length as a varint, the message, and the message's CRC-32.
func encode(m proto.Message) ([]byte, error) {
	message, err := proto.Marshal(m)
	record := binary.AppendUvarint(nil, uint64(len(message)))
	record = append(record, message...)
	return binary.LittleEndian.AppendUint32(record, crc32.ChecksumIEEE(message)), err
}

// readRecords returns the messages in a file up to the first damaged record, and the size of that part. A power cut may
// leave half of a record, or zeros. A file that doesn't exist has no records.
func readRecords(path string) (messages [][]byte, intactSize int, err error) {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, nil
	}
	for {
		rest := content[intactSize:]
		length, header := binary.Uvarint(rest)
		if header <= 0 || length == 0 || length > uint64(len(rest)) {
			return messages, intactSize, err
		}
		end := header + int(length)
		if end+checksumSize > len(rest) {
			return messages, intactSize, err
		}
		if crc32.ChecksumIEEE(rest[header:end]) != binary.LittleEndian.Uint32(rest[end:]) {
			return messages, intactSize, err
		}
		messages = append(messages, rest[header:end])
		intactSize += end + checksumSize
	}
}

// append adds a record to a file; s.writing is held. It doesn't wait for the disk, as a gap does little harm.
func (s *Store) append(path string, m proto.Message) error {
	record, err := encode(m)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	if !s.intact[path] { // a damaged end would hide all the records after it
		err = dropDamagedEnd(f)
	}
	if err == nil {
		_, err = f.Write(record)
	}
	err = errors.Join(err, f.Close())
	s.intact[path] = err == nil
	return err
}

func dropDamagedEnd(f *os.File) error {
	_, intactSize, err := readRecords(f.Name())
	if err != nil {
		return err
	}
	return f.Truncate(int64(intactSize))
}
