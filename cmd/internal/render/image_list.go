package render

import (
	"cmp"
	"fmt"
	"strings"

	"orch/cmd/internal/cli"
	"orch/engine/api"
	"orch/internal/imagearchive"
)

// SplitImageKey returns the short id or digest and the name in the key of a node's image, or "-" for each.
func SplitImageKey(key string) (id, name string) {
	if strings.HasPrefix(key, "sha256:") {
		return imagearchive.ShortID(key), "-"
	}
	name, digest, _ := strings.Cut(key, "@")
	return cmp.Or(imagearchive.ShortID(digest), "-"), name
}

// ImageSize returns the uncompressed size of an image in bytes.
func ImageSize(image *api.Image) (size uint64) {
	for _, layer := range image.Layers {
		size += layer.Size
	}
	return size
}

// NumberRanges returns ascending numbers as ranges: "1-3", "7".
func NumberRanges(numbers []uint64) (ranges []string) {
	for len(numbers) > 0 {
		n := 1
		for n < len(numbers) && numbers[n] == numbers[n-1]+1 {
			n++
		}
		text := fmt.Sprint(numbers[0])
		if n > 1 {
			text += fmt.Sprint("-", numbers[n-1])
		}
		ranges, numbers = append(ranges, text), numbers[n:]
	}
	return ranges
}

// CountImages returns how many images a prune has, on engines and on nodes.
func CountImages(p *api.ImagePrune) string {
	return fmt.Sprintf("%s from the engines and %d from nodes", cli.Counted(len(p.Stored), "image"), len(p.OnNodes))
}
