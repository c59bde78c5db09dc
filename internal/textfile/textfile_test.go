package textfile

import (
	"strings"
	"testing"
)

func TestDecode(t *testing.T) {
	for name, file := range map[string]string{
		"clean":     "é\n\n😀\n",
		"mark":      "\ufeffé\n\n😀\n",
		"CRLF":      "é\r\n\r\n😀\r\n",
		"CR":        "é\r\r😀\r",
		"mixed":     "é\r\n\r😀\n",
		"UTF-16 LE": "\xff\xfe\xe9\x00\r\x00\n\x00\n\x00\x3d\xd8\x00\xde\r\x00",
		"UTF-16 BE": "\xfe\xff\x00\xe9\x00\r\x00\n\x00\n\xd8\x3d\xde\x00\x00\r",
	} {
		b := []byte(file)
		if got, err := Decode(b); err != nil || string(got) != "é\n\n😀\n" || string(b) != file {
			t.Errorf("%s: %q, %v; the argument is now %q", name, got, err, b)
		}
	}
}

func TestOtherEncodings(t *testing.T) {
	for file, want := range map[string]string{
		"a\rb\r\ncaf\xe9":                  "line 3: the byte 0xE9 is not UTF-8",
		"\ufffd\n\x80":                     "line 2: the byte 0x80 is not UTF-8",
		"a\x00=\x00":                       "line 1: there are NUL bytes",
		"\x00a\x00=":                       "line 1: there are NUL bytes",
		"\xff\xfe\x00\x00a\x00\x00\x00":    "line 1: the encoding is UTF-32",
		"\x00\x00\xfe\xff\x00\x00\x00a":    "line 1: the encoding is UTF-32",
		"\xff\xfea\x00\n\x00b":             "line 2: the file starts as UTF-16",
		"\xff\xfe\x3d\xd8":                 "line 1: the file starts as UTF-16",
		"\xff\xfe\r\x00\x3d\xd8a\x00b\x00": "line 2: the file starts as UTF-16",
	} {
		_, err := Decode([]byte(file))
		if err == nil || !strings.HasPrefix(err.Error(), want) || !strings.HasSuffix(err.Error(), "as UTF-8") {
			t.Errorf("%q: %v, want %s", file, err, want)
		}
	}
}

func TestEnv(t *testing.T) {
	for file, want := range map[string]string{
		"\ufeffA=1\rB=2\r":            "A=1\nB=2\n",
		"A=1\r":                       "A=1\n",
		"A=1\rB=2\n":                  "A=1\nB=2\n",
		"A=\"x\ry\"\rB='z'\r":         "A=\"x\ny\"\nB='z'\n",
		"# A='\rB=2\r# '":             "# A='\nB=2\n# '",
		"# caf\xe9\r\nA='x\r\ny'\r\n": "# caf\xe9\r\nA='x\r\ny'\r\n",
		"A=\"\\\"\r\"\nB: '\rx'\n":    "A=\"\\\"\r\"\nB: '\rx'\n",
	} {
		if got, err := Env([]byte(file)); err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v, want %q", file, got, err, want)
		}
	}
}

func TestLenient(t *testing.T) {
	if got, err := Lenient([]byte("\ufeff# caf\xe9\r\n")); err != nil || string(got) != "# caf\xe9\n" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestMarkWarning(t *testing.T) {
	for value, warns := range map[string]bool{
		"\ufeffa": true, "\xff\xfea\x00": true, "\xfe\xff\x00a": true, "": false, "a\r\n": false, "\x00\xff": false,
	} {
		if got := MarkWarning("it", []byte(value)); (got != "") != warns {
			t.Errorf("%q: %q", value, got)
		}
	}
}
