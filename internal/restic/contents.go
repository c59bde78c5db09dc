package restic

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"orch/internal/lazyregexp"
)

// listTimeout is how long a look at a target without restic may take.
const listTimeout = time.Minute

// ownFolders hold the files of a repository that are named by their ids, apart from locks.
var ownFolders = []string{"keys", "snapshots", "index", "data"}

// These match paths within a repository.
var (
	keyPath    = lazyregexp.New(`^keys/[0-9a-f]{64}$`)
	dataPath   = lazyregexp.New(`^(snapshots|index|data/..)/[0-9a-f]{64}$`)
	packFolder = lazyregexp.New(`^data/[0-9a-f]{2}$`)
)

// contents is what a repository's place holds, as far as that shows without a password.
type contents struct {
	keys    []string // their ids
	hasData bool     // there is a file that a backup has written
}

// add takes note of a path within the repository.
func (c *contents) add(name string) {
	if keyPath.MatchString(name) {
		c.keys = append(c.keys, path.Base(name))
	}
	if dataPath.MatchString(name) {
		c.hasData = true
	}
}

// listContents looks at the repository's files. A place without data may get a new repository, which would make the old
// one unreadable. So it only reports no data after every list has succeeded, to its end.
func (r Repository) listContents(ctx context.Context) (contents, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, listTimeout, ErrStalled)
	defer cancel()
	l, err := ParseURL(r.URL)
	if err != nil {
		return contents{}, err
	}
	switch l.Kind {
	case S3:
		return bucketContents(ctx, newS3Client(ctx, l, r.Access))
	case SFTP:
		return treeContents(func(folders []string) ([]string, error) { return r.listOverSFTP(ctx, l, folders) })
	default:
		return treeContents(func(folders []string) ([]string, error) { return listOnDisk(ctx, l.URL, folders) })
	}
}

func bucketContents(ctx context.Context, s *s3Client) (contents, error) {
	var c contents
	for _, folder := range ownFolders {
		for name, err := range s.objects(ctx, folder) {
			if err != nil {
				return contents{}, err
			}
			c.add(name)
			if c.hasData {
				return c, nil // the keys came first, so the rest would add nothing
			}
		}
	}
	return c, nil
}

// topFolder is the path of a repository's own folder within it.
const topFolder = "."

// treeContents descends one level at a time, and only into folders that their parent has listed. So apart from
// topFolder, list never has to tell a missing folder from an unreadable one. It returns the paths of their entries.
func treeContents(list func(folders []string) ([]string, error)) (contents, error) {
	var c contents
	folders := []string{topFolder}
	for len(folders) > 0 && !c.hasData {
		names, err := list(folders)
		if err != nil {
			return contents{}, err
		}
		folders = nil
		for _, name := range names {
			c.add(name)
			if slices.Contains(ownFolders, name) || packFolder.MatchString(name) {
				folders = append(folders, name)
			}
		}
	}
	return c, nil
}

func listOnDisk(ctx context.Context, root string, folders []string) ([]string, error) {
	var names []string
	err := onDisk(ctx, func() error {
		for _, folder := range folders {
			entries, err := os.ReadDir(path.Join(root, folder))
			if folder == topFolder && errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			if err != nil {
				return err
			}
			for _, entry := range entries {
				names = append(names, path.Join(folder, entry.Name()))
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return names, nil
}

// sftpNotFound matches what sftp(1) says about a path that it can't stat. It has other words for a folder that it can't
// read, and for a lost connection.
var sftpNotFound = lazyregexp.New(`Can't ls: ".*" not found`)

func (r Repository) listOverSFTP(ctx context.Context, l Location, folders []string) ([]string, error) {
	var script strings.Builder
	for _, folder := range folders {
		// Without the last slash, a link that leads nowhere would pass for a file.
		fmt.Fprintf(&script, "ls -1 %s\n", sftpQuote(path.Join(l.path, folder)+"/"))
	}
	out, err := r.sftp(ctx, l, script.String())
	if err != nil {
		if folders[0] == topFolder && sftpNotFound.MatchString(err.Error()) {
			return nil, nil
		}
		return nil, err
	}
	return parseSFTPLists(out, folders)
}

// parseSFTPLists reads the output of one `ls -1` for each folder. sftp(1) repeats each command after its prompt. It
// escapes some characters of the repository's path, so only the last element of each line is used.
func parseSFTPLists(out string, folders []string) ([]string, error) {
	lists := strings.Split("\n"+out, "\nsftp> ")[1:]
	if len(lists) != len(folders) {
		return nil, fmt.Errorf("sftp has listed %d folders instead of %d", len(lists), len(folders))
	}
	var names []string
	for i, list := range lists {
		_, entries, _ := strings.Cut(list, "\n")
		for entry := range strings.Lines(entries) {
			names = append(names, path.Join(folders[i], path.Base(strings.TrimSpace(entry))))
		}
	}
	return names, nil
}
