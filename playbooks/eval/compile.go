package eval

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"

	"orch/builtins"
	"orch/internal/atomicfile"
)

// fileOptions define the dialect of Starlark.
var fileOptions = &syntax.FileOptions{Set: true, TopLevelControl: true}

const (
	minCachedSource = 16 << 10 // bytes of source; parsing less is faster than reading a file
	maxCached       = 128      // files in a cache folder
)

// compile returns a module's program, from the cache if it has it.
func compile(o Options, id string, src []byte, root bool) (*starlark.Program, error) {
	file := ""
	if o.CacheDir != "" && len(o.meant) == 0 && len(src) >= minCachedSource {
		file = filepath.Join(o.CacheDir, cacheKey(id, src, root)+".starc")
		if p := readCached(file); p != nil {
			return p, nil
		}
	}
	f, err := parse(id, src)
	if err != nil {
		return nil, err
	}
	if err := checkParams(f, root); err != nil {
		return nil, err
	}
	correct(f, o.meant)
	p, err := starlark.FileProgram(f, builtins.Predeclared().Has)
	if err == nil && file != "" {
		writeCached(file, p)
	}
	return p, err
}

// environment identifies all that a compiled program depends on besides its source.
var environment = sync.OnceValue(func() string {
	return fmt.Sprint("orch-1 ", starlark.CompilerVersion, *fileOptions, builtins.Predeclared().Keys())
})

func cacheKey(id string, src []byte, root bool) string {
	h := sha256.New()
	fmt.Fprintf(h, "%q %q %v %d\n", environment(), id, root, len(src))
	h.Write(src)
	return hex.EncodeToString(h.Sum(nil))
}

// readCached returns nil if the program is missing or corrupt. The file starts with
// the program's SHA-256.
func readCached(file string) *starlark.Program {
	b, err := os.ReadFile(file)
	if err != nil || len(b) < sha256.Size {
		return nil
	}
	if sum := sha256.Sum256(b[sha256.Size:]); !bytes.Equal(sum[:], b[:sha256.Size]) {
		return nil
	}
	p, err := starlark.CompiledProgram(bytes.NewReader(b[sha256.Size:]))
	if err != nil {
		return nil
	}
	return p
}

// writeCached ignores errors: without a cache, evaluations are only slower.
func writeCached(file string, p *starlark.Program) {
	var program bytes.Buffer
	if p.Write(&program) != nil || os.MkdirAll(filepath.Dir(file), 0o700) != nil {
		return
	}
	sum := sha256.Sum256(program.Bytes())
	if atomicfile.WriteCache(file, append(sum[:], program.Bytes()...), 0o600) == nil {
		prune(filepath.Dir(file))
	}
}

// prune removes the oldest programs of a cache folder that has too many.
func prune(dir string) {
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) <= maxCached {
		return
	}
	var files []os.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil && strings.HasSuffix(e.Name(), ".starc") {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b os.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })
	for i := 0; i < len(files)-maxCached/2; i++ {
		os.Remove(filepath.Join(dir, files[i].Name()))
	}
}
