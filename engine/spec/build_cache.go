package spec

import (
	"encoding/csv"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// WithoutCaches returns a build as a release stores it. Caches don't decide the image, and often differ between
// branches or machines, so they must not replace tasks.
func WithoutCaches(b *api.BuildSpec) *api.BuildSpec {
	if len(b.GetCacheFrom())+len(b.GetCacheTo()) > 0 {
		b = proto.CloneOf(b)
		b.CacheFrom, b.CacheTo = nil, nil
	}
	return b
}

// addCaches adds a declaration's caches to the build. It leaves the stack as it is.
func (b *Build) addCaches(from *api.BuildSpec) {
	union := func(all, more []string) []string {
		for _, cache := range more {
			if !slices.Contains(all, cache) {
				all = append(all, cache)
			}
		}
		return all
	}
	if len(from.CacheFrom)+len(from.CacheTo) > 0 {
		b.Spec = proto.CloneOf(b.Spec)
		b.Spec.CacheFrom, b.Spec.CacheTo = union(b.Spec.CacheFrom, from.CacheFrom), union(b.Spec.CacheTo, from.CacheTo)
	}
}

// BuildCache has the fields of an element of cache_from or cache_to, each as KEY=VALUE.
type BuildCache []string

// ParseBuildCache reads the value of Docker's --cache-from or --cache-to: the name of an image, or a CSV record.
func ParseBuildCache(s string) (BuildCache, error) {
	fields, err := csv.NewReader(strings.NewReader(s)).Read()
	isBare := func(field string) bool { return !strings.Contains(field, "=") }
	switch {
	case err == nil && len(fields) == 1 && isBare(s):
		return BuildCache{"type=registry", "ref=" + s}, nil
	case err != nil || slices.ContainsFunc(fields, isBare) || BuildCache(fields).Value("type") == "":
		return nil, fmt.Errorf(`the cache %q must be an image's name, or like "type=registry,ref=NAME"`, s)
	}
	return fields, nil
}

// Value returns the value of a field, or "".
func (c BuildCache) Value(key string) string {
	for _, field := range c {
		if value, ok := strings.CutPrefix(field, key+"="); ok {
			return value
		}
	}
	return ""
}

func (c BuildCache) String() string {
	var record strings.Builder
	_ = csv.NewWriter(&record).WriteAll([][]string{c}) // a Builder never fails
	return strings.TrimSuffix(record.String(), "\n")
}

// MapCacheFolder returns a cache with its folder converted by f. Other types than local have none.
func MapCacheFolder(cache string, f func(string) string) string {
	c, err := ParseBuildCache(cache)
	if err != nil || c.Value("type") != "local" {
		return cache
	}
	for i, field := range c {
		if key, folder, _ := strings.Cut(field, "="); key == "src" || key == "dest" {
			c[i] = key + "=" + f(folder)
		}
	}
	return c.String()
}
