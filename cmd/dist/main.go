// Command dist packs what `make dist` has built into archives, .deb and .rpm packages, and lists their checksums. The
// result depends only on the content of its input and on $SOURCE_DATE_EPOCH. It runs in the root of the checkout:
//
//	dist OS-ARCH...
package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"orch/cmd/internal/version"
)

// The folders of the input and of the output.
const (
	binDir  = "bin"
	distDir = "bin/dist"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

func run(platforms []string) error {
	seconds, err := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64)
	if err != nil {
		return errors.New("the time of the commit is unknown: run `make dist` in a Git checkout, " +
			"or set SOURCE_DATE_EPOCH to seconds since 1970")
	}
	if len(platforms) == 0 {
		return errors.New("no platform is named: set PLATFORMS, such as linux-amd64")
	}
	if err := errors.Join(os.RemoveAll(distDir), os.MkdirAll(distDir, 0o755)); err != nil {
		return err
	}
	var sums strings.Builder
	for _, platform := range platforms {
		goos, arch, _ := strings.Cut(platform, "-")
		r := release{os: goos, arch: arch, time: time.Unix(seconds, 0).UTC()}
		if r.files, err = readFiles(goos, arch); err != nil {
			return err
		}
		outputs := r.outputs()
		for _, name := range slices.Sorted(maps.Keys(outputs)) {
			var b bytes.Buffer
			if err := outputs[name](&b); err != nil {
				return fmt.Errorf("cannot create %s: %w", name, err)
			}
			if err := os.WriteFile(filepath.Join(distDir, name), b.Bytes(), 0o644); err != nil {
				return err
			}
			fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(b.Bytes()), name)
		}
	}
	fmt.Printf("Wrote to %s:\n%s", distDir, &sums)
	return os.WriteFile(filepath.Join(distDir, "SHA256SUMS"), []byte(sums.String()), 0o644)
}

// release is orch for one platform.
type release struct {
	os, arch string
	time     time.Time // of all files
	files    files
}

// outputs returns the functions that write the release's archive and packages, by file name.
func (r release) outputs() map[string]func(io.Writer) error {
	name := fmt.Sprintf("orch_%s_%s_%s", version.Release, r.os, r.arch)
	all := map[string]func(io.Writer) error{
		name + ".tar.gz": func(w io.Writer) error { return r.writeArchive(w, name) },
	}
	if r.os == "linux" {
		all[name+".deb"], all[name+".rpm"] = r.writeDeb, r.writeRPM
	}
	return all
}
