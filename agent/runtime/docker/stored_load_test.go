package docker

import (
	"strings"
	"testing"

	"orch/agent/task"
)

// TestReadLoad has responses in the forms of postImagesLoad and LoadImage in github.com/moby/moby.
func TestReadLoad(t *testing.T) {
	const loaded = `{"stream":"Loaded image: a:1\n"}` + "\r\n"
	if err := readLoad(strings.NewReader(loaded)); err != nil {
		t.Error(err)
	}
	for response, ofHost := range map[string]bool{
		`{"errorDetail":{"message":"write /x: no space left on device"}}`:                      true,
		loaded + `{"stream":"Error unpacking image a:1: write /x: no space left on device\n"}`: true,
		`{"stream":"Loaded im`:                        true,
		`{"error":"archive/tar: invalid tar header"}`: false,
		loaded + `{"stream":"Error unpacking image a:1: archive/tar: invalid tar header\n"}`: false,
	} {
		if err := readLoad(strings.NewReader(response)); err == nil || task.IsHostFault(err) != ofHost {
			t.Errorf("%s: got %v, want an error with HostFault %t", response, err, ofHost)
		}
	}
}
