package ingress

import (
	"encoding/binary"
	"io"
	"net"
	"strings"

	"golang.org/x/net/http2/hpack"
)

// Browsers send a path such as /50%-off.pdf as it is, but net/http resets the stream if a percent sign starts no
// escape, and has no setting for that. So such signs become spaces before net/http reads them, and the handler changes
// them back. A valid path has no space, and both characters have Huffman codes of 6 bits (RFC 7541, appendix B), so
// frames and the entries of HPACK's table keep their sizes.

// maskingConn is an HTTP/2 client's connection that masks the percent signs in its paths.
type maskingConn struct {
	net.Conn
	header [9]byte // of the current frame (RFC 9113, section 4.1)
	known  int     // how many bytes of the header were read
	left   int     // bytes before the next header
}

const (
	prefaceSize  = 24
	headersFrame = 1
	paddedFlag   = 0x08
	priorityFlag = 0x20
	prioritySize = 5 // bytes in front of the fields, with priorityFlag

	// These entries of HPACK's static table have the name :path (RFC 7541, appendix A).
	rootPathIndex  = 4
	indexPathIndex = 5
)

// Read implements net.Conn. net/http asks for a frame's whole payload at once, so no buffer is needed.
func (c *maskingConn) Read(p []byte) (n int, err error) {
	if c.left == 0 {
		return c.readFrameHeader(p)
	}
	p = p[:min(len(p), c.left)]
	startsPayload := c.known > 0
	frameType, flags := c.header[3], c.header[4]
	if startsPayload && frameType == headersFrame {
		n, err = io.ReadFull(c.Conn, p)
		maskBlock(blockIn(p[:n], flags))
	} else {
		n, err = c.Conn.Read(p)
	}
	c.known = 0
	c.left -= n
	return n, err
}

// readFrameHeader reads no further than the end of a frame's header, and remembers that header.
func (c *maskingConn) readFrameHeader(p []byte) (int, error) {
	if c.known == len(c.header) {
		c.known = 0 // the previous frame had no payload
	}
	n, err := c.Conn.Read(p[:min(len(p), len(c.header)-c.known)])
	c.known += copy(c.header[c.known:], p[:n])
	if c.known == len(c.header) {
		c.left = int(binary.BigEndian.Uint32(c.header[:]) >> 8) // the first three bytes are the payload's size
	}
	return n, err
}

// blockIn returns the fields in the payload of a HEADERS frame (RFC 9113, section 6.2).
func blockIn(payload []byte, flags byte) []byte {
	from, to := 0, len(payload)
	if flags&paddedFlag != 0 && to > 0 {
		from, to = 1, to-int(payload[0])
	}
	if flags&priorityFlag != 0 {
		from += prioritySize
	}
	if from > to {
		return nil
	}
	return payload[from:to]
}

// maskBlock masks the literal :path among encoded fields (RFC 7541, section 6). An indexed one was masked when it
// entered the table. It misses a path that continues in another frame, or whose name refers to the dynamic table.
func maskBlock(b []byte) {
	for len(b) > 0 {
		var index uint64
		switch {
		case b[0]&0x80 != 0: // an indexed field
			_, b = cutInteger(b, 0x7f)
			continue
		case b[0]&0x40 != 0: // a literal field that enters the table
			index, b = cutInteger(b, 0x3f)
		case b[0]&0x20 != 0: // the table's size
			_, b = cutInteger(b, 0x1f)
			continue
		default: // a literal field that doesn't
			index, b = cutInteger(b, 0x0f)
		}
		var name, value literal
		if index == 0 { // the name is a literal, too
			name, b = cutLiteral(b)
			if !strings.HasPrefix(name.text(), ":") {
				return // pseudo-fields come first
			}
		}
		value, b = cutLiteral(b)
		if index == rootPathIndex || index == indexPathIndex || name.text() == ":path" {
			if target := value.text(); strings.HasPrefix(target, "/") && strings.ContainsAny(target, "% ") {
				value.overwrite(maskPercent(target))
			}
			return
		}
	}
}

// cutInteger reads an integer that starts in some bits of the first byte. Nothing is left after an invalid one.
func cutInteger(b []byte, bits byte) (n uint64, rest []byte) {
	if b[0]&bits < bits {
		return uint64(b[0] & bits), b[1:]
	}
	n, size := binary.Uvarint(b[1:])
	if size <= 0 || n > 1<<32 {
		return 0, nil
	}
	return n + uint64(bits), b[1+size:]
}

// literal is a string within encoded fields.
type literal struct {
	raw       []byte
	isHuffman bool
}

func cutLiteral(b []byte) (literal, []byte) {
	if len(b) > 0 {
		if n, rest := cutInteger(b, 0x7f); n <= uint64(len(rest)) {
			return literal{rest[:n:n], b[0]&0x80 != 0}, rest[n:]
		}
	}
	return literal{}, nil
}

func (l literal) text() string {
	if !l.isHuffman {
		return string(l.raw)
	}
	text, _ := hpack.HuffmanDecodeToString(l.raw) // net/http reports the error
	return text
}

// overwrite replaces the string with one of the same encoded size.
func (l literal) overwrite(text string) {
	if l.isHuffman {
		hpack.AppendHuffmanString(l.raw[:0], text)
	} else {
		copy(l.raw, text)
	}
}

// maskPercent replaces the percent signs in a target's path that start no escape. A path that already has a space loses
// its first slash instead, which also has 6 bits, so that net/http refuses it.
func maskPercent(target string) string {
	path, _, _ := strings.Cut(target, "?")
	if strings.Contains(path, " ") {
		return "%" + target[1:]
	}
	b := []byte(target)
	for i := range len(path) {
		if b[i] == '%' && (i+3 > len(path) || !consistsOf(&hexadecimal, b[i+1:i+3])) {
			b[i] = ' '
		}
	}
	return string(b)
}

// unmaskPercent returns the target that the client has sent.
func unmaskPercent(target string) string {
	path, _, _ := strings.Cut(target, "?")
	return strings.Replace(target, " ", "%", strings.Count(path, " "))
}

// hasBarePercent reports whether a percent sign in a valid target's path starts no escape.
func hasBarePercent(target string) bool {
	return strings.Contains(target, "%") && maskPercent(target) != target
}
