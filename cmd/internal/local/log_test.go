package local

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
)

// frozenFile blocks writes until thawed is closed.
type frozenFile struct {
	bytes.Buffer
	thawed chan struct{}
}

func (f *frozenFile) Write(p []byte) (int, error) {
	<-f.thawed
	return f.Buffer.Write(p)
}

func TestLogThatHangsBlocksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := &frozenFile{thawed: make(chan struct{})}
		log := NewLogger(file)
		log.Error("first")
		for range maxLogBacklog - 1 {
			log.Error("more")
		}
		log.Error("dropped")
		close(file.thawed)
		synctest.Wait()
		log.Error("last") // it is written when the call returns
		assert.Regexp(t, `^.*first\n(.*more\n)+.*last\n$`, file.String())
		assert.Equal(t, maxLogBacklog+1, strings.Count(file.String(), "\n"))
	})
}
