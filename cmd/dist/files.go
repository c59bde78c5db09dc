package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"orch/cmd/internal/version"
)

// files has the content of an installation, by path below its prefix. `make install` creates the same one.
type files map[string][]byte

func modeOf(name string) fs.FileMode {
	if strings.HasPrefix(name, "bin/") || strings.HasPrefix(name, "lib/orch/") {
		return 0o755
	}
	return 0o644
}

// readFiles reads the files for a platform. They include the Linux binaries that `orch bootstrap` uploads.
func readFiles(goos, arch string) (files, error) {
	sources := map[string]string{"bin/orch": "orch-" + goos + "-" + arch}
	for _, other := range []string{"amd64", "arm64"} {
		if goos != "linux" || other != arch {
			sources["lib/orch/orch-linux-"+other] = "orch-linux-" + other
		}
	}
	bin := os.DirFS(binDir)
	err := fs.WalkDir(bin, "share", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			sources[name] = name
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	all := files{}
	for name, source := range sources {
		if all[name], err = fs.ReadFile(bin, source); err != nil {
			return nil, err
		}
	}
	want := version.Of(all["bin/orch"])
	for name, content := range all {
		if modeOf(name) == 0o755 && version.Of(content) != want {
			return nil, fmt.Errorf("%s has version %s, but %s has %s: the source changed; run `make dist` again",
				sources[name], version.Of(content), sources["bin/orch"], want)
		}
	}
	all["share/doc/orch/LICENSE"], err = os.ReadFile("LICENSE")
	return all, err
}

// writeArchive writes a .tar.gz with the files in a folder. It has no entries for folders, so that unpacking it into
// /usr/local doesn't change the owners and modes of existing ones.
func (r release) writeArchive(w io.Writer, folder string) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	for _, name := range slices.Sorted(maps.Keys(r.files)) {
		err := archive.WriteHeader(&tar.Header{
			Name: path.Join(folder, name), Mode: int64(modeOf(name)), Size: int64(len(r.files[name])), ModTime: r.time,
		})
		if err != nil {
			return err
		}
		if _, err := archive.Write(r.files[name]); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}
