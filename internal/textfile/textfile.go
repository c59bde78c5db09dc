// Package textfile reads text as editors and spreadsheets save it: with a byte order mark, as UTF-16, and with the line
// endings of any system. It is for files that orch parses, never for those that it passes on, such as configs and
// secrets.
//
// Its functions are pure. They never change their argument, and return it if it needs no change.
package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"unicode/utf16"
	"unicode/utf8"
)

// An Error says why a file can't be read as text. The caller adds the file's name.
type Error struct {
	Line, Col int    // from 1; Col counts characters
	Text      string // the cause and the way out
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Text) }

// errorAfter returns the error for what follows a text.
func errorAfter(text []byte, cause string) *Error {
	text = LF(text)
	return &Error{
		Line: bytes.Count(text, []byte("\n")) + 1, Col: utf8.RuneCount(text[bytes.LastIndexByte(text, '\n')+1:]) + 1,
		Text: cause + ": save the file as UTF-8",
	}
}

// Decode returns a file's text as UTF-8 without a byte order mark, with lines that end in LF. The file is UTF-8, or
// UTF-16 with a byte order mark. Any other encoding is an *Error, because it could only be guessed.
func Decode(b []byte) ([]byte, error) {
	text, err := Lenient(b)
	if err == nil {
		err = Check(text)
	}
	if err != nil {
		return nil, err
	}
	return text, nil
}

// Lenient is like Decode, but leaves bytes that aren't UTF-8 as they are. It is for formats in which they may do no
// harm, as in the comments of a .env file.
func Lenient(b []byte) ([]byte, error) {
	text, err := Unmark(b)
	return LF(text), err
}

// Check returns an *Error for the first byte that isn't UTF-8.
func Check(text []byte) error {
	if utf8.Valid(text) {
		return nil
	}
	for i := 0; ; {
		r, size := utf8.DecodeRune(text[i:])
		if r == utf8.RuneError && size == 1 {
			return errorAfter(text[:i], fmt.Sprintf("the byte 0x%02X is not UTF-8, so the file has another encoding, "+
				"such as Windows-1252 or Latin-1", text[i]))
		}
		i += size
	}
}

// LF returns a text with LF in place of each CRLF and CR.
func LF(text []byte) []byte {
	if bytes.IndexByte(text, '\r') < 0 {
		return text
	}
	return bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
}

// Unmark is like Lenient, but also leaves the line endings as they are. The marks are those of the Unicode Standard,
// section 23.8.
func Unmark(b []byte) ([]byte, error) {
	starts := func(mark string) bool { return bytes.HasPrefix(b, []byte(mark)) }
	switch {
	case starts("\xff\xfe\x00\x00"), starts("\x00\x00\xfe\xff"):
		return nil, errorAfter(nil, "the encoding is UTF-32")
	case starts("\xff\xfe"):
		return fromUTF16(b[2:], binary.LittleEndian)
	case starts("\xfe\xff"):
		return fromUTF16(b[2:], binary.BigEndian)
	case len(b) >= 2 && (b[0] == 0 || b[1] == 0): // the first character is ASCII in all formats that orch reads
		return nil, errorAfter(nil, "there are NUL bytes, as in a binary file or in UTF-16 without a byte order mark")
	}
	return bytes.TrimPrefix(b, []byte("\ufeff")), nil
}

// MarkWarning returns a warning if a value that orch passes on, such as a secret, has a byte order mark, or else "".
func MarkWarning(what string, value []byte) string {
	if text, err := Unmark(value); err != nil || bytes.Equal(text, value) {
		return ""
	}
	return "warning: " + what + " starts with a byte order mark, which is kept as part of its value. " +
		"If you don't want that, save it as UTF-8 without a BOM and set it again."
}

func fromUTF16(b []byte, order binary.ByteOrder) ([]byte, error) {
	text := make([]byte, 0, len(b)/2)
	for len(b) >= 2 {
		r, size := rune(order.Uint16(b)), 2
		if utf16.IsSurrogate(r) {
			if len(b) < 4 {
				break
			}
			if r, size = utf16.DecodeRune(r, rune(order.Uint16(b[2:]))), 4; r == utf8.RuneError {
				break
			}
		}
		text, b = utf8.AppendRune(text, r), b[size:]
	}
	if len(b) > 0 {
		return nil, errorAfter(text, "the file starts as UTF-16, but has an incomplete character here")
	}
	return text, nil
}
