package ingress

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/http/httputil"
	"slices"
	"strconv"
	"strings"

	frames "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// message is a request or a response in either protocol. Its fields are lines such as "accept: */*", and the head
// starts with HTTP/2's pseudo-fields.
type message struct {
	Head, Trailers []string
	Body           string
	IsStreamed     bool // a body of unknown length follows the head
}

func (m message) get(name string) string {
	for _, line := range m.Head {
		if value, ok := strings.CutPrefix(line, name+": "); ok {
			return value
		}
	}
	return ""
}

// allowsBody reports whether a message in an exchange with this method may have a body (RFC 9112, section 6.3).
func (m message) allowsBody(method string) bool {
	status := m.get(":status")
	return status == "" || method != "HEAD" && !m.isInformational() && status != "204" && status != "304"
}

func (m message) isInformational() bool { return strings.HasPrefix(m.get(":status"), "1") }

// speaker is the client's or the task's end of a connection. Unlike net/http, it neither adds nor corrects anything.
type speaker interface {
	write(message) // a failure shows in the next read
	read() (message, error)
}

type speaker1 struct {
	in     *bufio.Reader
	out    io.Writer
	method string // of the request that was written
}

func (c *speaker1) write(m message) {
	var b bytes.Buffer
	writeFields := func(lines []string) {
		for _, line := range lines {
			if line[0] != ':' {
				b.WriteString(line + "\r\n")
			}
		}
		b.WriteString("\r\n")
	}
	if c.method = m.get(":method"); c.method != "" {
		fmt.Fprintf(&b, "%s %s HTTP/1.1\r\nHost: %s\r\n", c.method, m.get(":path"), m.get(":authority"))
	} else {
		fmt.Fprintf(&b, "HTTP/1.1 %s Reason\r\n", m.get(":status"))
	}
	if m.IsStreamed {
		b.WriteString("Transfer-Encoding: chunked\r\n")
		writeFields(m.Head)
		_, _ = io.WriteString(httputil.NewChunkedWriter(&b), m.Body)
		b.WriteString("0\r\n")
		writeFields(m.Trailers)
	} else {
		writeFields(m.Head)
		b.WriteString(m.Body)
	}
	_, _ = b.WriteTo(c.out)
}

func (c *speaker1) read() (m message, err error) {
	line, err := c.in.ReadString('\n')
	if err != nil {
		return m, err
	}
	if m.Head, err = c.readFields(); err != nil {
		return m, err
	}
	if words := strings.Split(line, " "); words[0] == "HTTP/1.1" {
		m.Head = append(m.Head, ":status: "+words[1])
	} else {
		m.Head[0] = strings.Replace(m.Head[0], "host", ":authority", 1)
		m.Head = append(m.Head, ":method: "+words[0], ":path: "+words[1])
	}
	var body []byte
	switch {
	case !m.allowsBody(c.method):
	case m.get("transfer-encoding") == "chunked":
		if body, err = io.ReadAll(httputil.NewChunkedReader(c.in)); err == nil {
			m.Trailers, err = c.readFields()
		}
	default:
		length, _ := strconv.Atoi(m.get("content-length"))
		body = make([]byte, length)
		_, err = io.ReadFull(c.in, body)
	}
	m.Body = string(body)
	return m, err
}

func (c *speaker1) readFields() (lines []string, err error) {
	for {
		line, err := c.in.ReadString('\n')
		if err != nil || line == "\r\n" {
			return lines, err
		}
		name, value, _ := strings.Cut(line, ":")
		lines = append(lines, strings.ToLower(name)+": "+strings.Trim(value, " \r\n"))
	}
}

// speaker2 follows the newest stream. Bodies must fit the initial window.
type speaker2 struct {
	*frames.Framer
	stream  uint32
	block   bytes.Buffer
	encoder *hpack.Encoder
}

// newSpeaker2 takes over a connection after the client's preface.
func newSpeaker2(in io.Reader, out io.Writer) *speaker2 {
	c := &speaker2{Framer: frames.NewFramer(out, in), stream: 1}
	c.encoder, c.ReadMetaHeaders = hpack.NewEncoder(&c.block), hpack.NewDecoder(4096, nil)
	_ = c.WriteSettings()
	_ = c.WriteWindowUpdate(0, 1<<30)
	return c
}

func (c *speaker2) write(m message) {
	hasBody := m.IsStreamed || m.Body != ""
	c.writeFields(m.Head, !hasBody && !m.isInformational())
	for part := range slices.Chunk([]byte(m.Body), maxFrame) {
		_ = c.WriteData(c.stream, false, part)
	}
	if len(m.Trailers) > 0 {
		c.writeFields(m.Trailers, true)
	} else if hasBody {
		_ = c.WriteData(c.stream, true, nil)
	}
}

func (c *speaker2) writeFields(lines []string, isLast bool) {
	c.block.Reset()
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		_ = c.encoder.WriteField(hpack.HeaderField{Name: name, Value: value})
	}
	_ = c.WriteHeaders(frames.HeadersFrameParam{
		StreamID: c.stream, BlockFragment: c.block.Bytes(), EndHeaders: true, EndStream: isLast,
	})
}

func (c *speaker2) read() (m message, err error) {
	for isComplete := false; !isComplete; {
		f, err := c.ReadFrame()
		if err != nil {
			return m, err
		}
		if id := f.Header().StreamID; id > c.stream {
			c.stream, m = id, message{}
		} else if id != 0 && id < c.stream {
			continue
		}
		switch f := f.(type) {
		case *frames.PingFrame:
			_ = c.WritePing(true, f.Data)
		case *frames.RSTStreamFrame:
			return m, frames.StreamError{StreamID: c.stream, Code: f.ErrCode}
		case *frames.DataFrame:
			m.Body, isComplete = m.Body+string(f.Data()), f.StreamEnded()
		case *frames.MetaHeadersFrame:
			lines := &m.Head
			if m.Head != nil {
				lines = &m.Trailers
			}
			for _, field := range f.Fields {
				*lines = append(*lines, field.Name+": "+field.Value)
			}
			isComplete = f.StreamEnded() || m.isInformational()
		}
	}
	return m, nil
}
