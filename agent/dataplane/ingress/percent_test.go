package ingress

import (
	"bytes"
	"io"
	"net/url"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	frames "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"pgregory.net/rapid"

	"orch/engine/api"
)

// A task in Go gets to give its own response, although it would reset a stream with such a path.
func TestBarePercentReachesTheTask(t *testing.T) {
	runOptions(t, option{name: "percent", rules: []*api.Rule{{}}, check: func(t *testing.T, v *visitor) {
		v.get("/50%-off.pdf", "400 400 Bad Request")
		v.get("/50%25-off.pdf?%", "200 task /50%25-off.pdf?% ")
	}})
}

// trickling is a connection whose bytes arrive one by one.
type trickling struct {
	socket
	from io.Reader
}

func (c trickling) Read(p []byte) (int, error) { return iotest.OneByteReader(c.from).Read(p) }

// Masking changes nothing but paths, however a connection's requests are framed and indexed.
func TestMaskingIsReversible(t *testing.T) {
	paths := rapid.StringMatching(`/(%|%4|%41|a{200}|é|\?| ){0,4}`)
	rapid.Check(t, func(t *rapid.T) {
		var block bytes.Buffer
		sent, encoder := bytes.NewBufferString(frames.ClientPreface), hpack.NewEncoder(&block)
		c := &maskingConn{Conn: trickling{from: sent}, left: prefaceSize}
		_, err := io.ReadFull(c, make([]byte, prefaceSize))
		require.NoError(t, err)
		f := frames.NewFramer(sent, c)
		f.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
		for _, target := range rapid.SliceOf(paths).Draw(t, "targets") {
			block.Reset()
			encoder.SetMaxDynamicTableSize(drawOne[uint32](t, "table", 4096, 200))
			want := []hpack.HeaderField{
				{Name: ":authority", Value: target},
				{Name: ":path", Value: target, Sensitive: rapid.Bool().Draw(t, "unindexed")},
				{Name: "x", Value: target},
			}
			for _, field := range want {
				require.NoError(t, encoder.WriteField(field))
			}
			require.NoError(t, f.WriteHeaders(frames.HeadersFrameParam{
				StreamID: 1, BlockFragment: block.Bytes(), EndHeaders: true, PadLength: rapid.Byte().Draw(t, "padding"),
				Priority: frames.PriorityParam{Exclusive: rapid.Bool().Draw(t, "priority")},
			}))
			frame, err := f.ReadFrame()
			require.NoError(t, err)
			got := frame.(*frames.MetaHeadersFrame).Fields
			_, err = url.ParseRequestURI(got[1].Value)
			if path, _, _ := strings.Cut(target, "?"); strings.Contains(path, " ") {
				require.Error(t, err)
				continue
			}
			require.NoError(t, err)
			got[1].Value = unmaskPercent(got[1].Value)
			require.Equal(t, want, got)

			data := block.String()[:drawOne(t, "data", 0, block.Len())]
			require.NoError(t, f.WriteData(1, false, []byte(data)))
			frame, err = f.ReadFrame()
			require.NoError(t, err)
			require.Equal(t, data, string(frame.(*frames.DataFrame).Data()))
		}
	})
}

// Masking makes no block valid or invalid.
func FuzzMaskBlock(f *testing.F) {
	for _, seed := range []string{"\x04\x02/%", "\x00\x05:path\x02/%", "\x44\x82\x61\x5f", "\x04\x7f\xff", "\x00"} {
		f.Add([]byte(seed), byte(0))
		f.Add([]byte(seed), byte(paddedFlag|priorityFlag))
	}
	f.Fuzz(func(t *testing.T, payload []byte, flags byte) {
		block := blockIn(bytes.Clone(payload), flags)
		before, want := hpack.NewDecoder(4096, nil).DecodeFull(block)
		maskBlock(block)
		after, got := hpack.NewDecoder(4096, nil).DecodeFull(block)
		require.Equal(t, want, got)
		require.Len(t, after, len(before))
	})
}
