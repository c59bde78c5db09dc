// Package browser tests the web page and routes in Chromium.
//
//orch:covers cmd/e2e/browser cmd/internal/web agent/dataplane/ingress
package browser

import (
	"fmt"
	"os"
	"testing"

	"orch/cmd/e2e"
)

func TestMain(m *testing.M) {
	if os.Getenv(asBrowser) != "" {
		fmt.Fprintln(os.Stderr, "cannot start the browser:", execBrowser())
		os.Exit(1)
	}
	os.Exit(e2e.Main(m))
}
