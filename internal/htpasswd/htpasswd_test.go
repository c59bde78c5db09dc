package htpasswd

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"orch/internal/testneed"
)

// Apache's htpasswd 2.4 wrote these.
func TestHashes(t *testing.T) {
	for _, hash := range []string{
		"$apr1$6/wKw1D5$f3Dlogl5Q5MjyBYArZ2Yf/",
		"$2y$05$JAy9Xxv37GkJiMCci2UEs.5mji9eWt0d3bzjvSjugyqfXhr43E09G",
		"$5$H6oiM8zvaiVJTEen$dGb93QduOphY7cmiuNI/NZZBnLM/vdAb9Z2Ktm0tJr9",
		"$6$avVEcMEg9QDEd8gD$RCxKS1TZvQbC7q6Ak48jAGud2dlILYWctTJYUmoyzlVF8ZB9Ar29Oon/qT1bmjcWnXVTxDHLMhyoGgQc2Mwo21",
		"$6$rounds=1000$BIqPlyQmqzRymXDN$" +
			"PrwSbUkD6tkfcV04MduYK1GzbB.2TspmuudWzu/S2ZYJhYT.x7GPBrGtHPzl6OvDjEzEJU/jVuMqoQZz69Nrj0",
		"{SHA}/d0qRu2FYnX+4dqdYZ//rSg3RX4=",
	} {
		if !IsSupported(hash) || !Matches(hash, "pä:ss word") {
			t.Errorf("%s refuses its password", hash)
		}
		if Matches(hash, "pä:ss wore") || Matches(hash, "") || Matches(hash, hash) {
			t.Errorf("%s accepts another password", hash)
		}
		for n := range len(hash) {
			if IsSupported(hash[:n]) {
				t.Errorf("%s counts as complete", hash[:n])
			}
		}
	}
}

// The algorithms depend on the length of the password in several ways.
func TestAgainstHtpasswd(t *testing.T) {
	testneed.Programs(t, "htpasswd")
	for _, flags := range []string{"-nbm", "-nbB", "-nb2", "-nb5", "-nbs"} {
		for _, n := range []int{0, 1, 16, 33, 64, 73, 255} {
			password := strings.Repeat("0123456789abcdefg", 15)[:n]
			file, err := exec.Command("htpasswd", flags, "ann smith", password).Output()
			if err != nil {
				t.Fatal(err)
			}
			if u := Parse(file); Check(file) != nil || u[0].Name != "ann smith" || !Matches(u[0].Hash, password) {
				t.Errorf("%s with %d bytes: %s", flags, n, file)
			}
		}
	}
}

func TestParse(t *testing.T) {
	got := fmt.Sprint(Parse([]byte("\ufeffann:a\r\n\n#bob:b\n cy:c:Cy, room 1:2\ndi:d ed:e # left: soon\n")))
	if want := "[{ann a 1} {cy c 4} {di d 5} {ed e 5}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCheck(t *testing.T) {
	const ann = "ann:{SHA}/d0qRu2FYnX+4dqdYZ//rSg3RX4=\n"
	for file, want := range map[string]string{
		ann:                        "<nil>",
		"# nobody\n":               "it lists no users",
		ann + "hunter2":            "line 2 isn't of the form NAME:HASH",
		ann + "\nbob:hunter2":      "line 3 has a password in plain text",
		"bob:0RFv3oJO5ixQM":        "line 1 has a password in plain text or an unsupported hash",
		"bob:$$apr1$$salt$$digest": "line 1 has a hash with $$",
		"bob:$2y$05$short":         "line 1 has an incomplete or damaged hash",
	} {
		if got := fmt.Sprint(Check([]byte(file))); !strings.HasPrefix(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%q: %s, want %s", file, got, want)
		}
	}
}
