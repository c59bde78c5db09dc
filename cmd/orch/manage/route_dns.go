package manage

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/engine/api"
	"orch/internal/lazyregexp"
	"orch/internal/sizelimit"
)

// dnsFlags are the flags of `orch route settings` about how the cluster changes DNS.
type dnsFlags struct{ server, key, keyFile, exec string }

func (f *dnsFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.server, "dns-server", "",
		"`address` of the DNS server that accepts dynamic updates (RFC 2136); \"\" for none")
	flags.StringVar(&f.key, "dns-key", "", "`name` of the TSIG key for updates, if its file has none")
	flags.StringVar(&f.keyFile, "dns-key-file", "", "`file` with the TSIG key (hmac-sha256), as tsig-keygen writes "+
		"it, or only its secret")
	flags.StringVar(&f.exec, "dns-exec", "", "`path` of a command on every engine that changes DNS; \"\" for none")
}

// settings returns the change that the flags ask for, or nil without any.
func (f *dnsFlags) settings(cmd *cobra.Command) (*api.DnsSettings, error) {
	server, exec := cmd.Flags().Changed("dns-server"), cmd.Flags().Changed("dns-exec")
	switch {
	case f.server != "" && f.exec != "":
		return nil, cli.Exit(2, "orch: use either --dns-server or --dns-exec")
	case f.server == "" && (f.key != "" || f.keyFile != ""):
		return nil, cli.Exit(2, "orch: --dns-key and --dns-key-file need --dns-server")
	case f.key != "" && f.keyFile == "":
		return nil, cli.Exit(2, "orch: --dns-key needs --dns-key-file, with the secret of the key")
	case !server && !exec:
		return nil, nil
	}
	s := &api.DnsSettings{Server: f.server, Exec: f.exec, KeyName: f.key}
	if f.keyFile == "" {
		return s, nil
	}
	b, err := sizelimit.Text.ReadText(f.keyFile)
	if err != nil {
		return nil, fmt.Errorf("cannot read the TSIG key: %w", err)
	}
	name, secret, err := parseTSIG(string(b))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.keyFile, err)
	}
	s.KeyName = cmp.Or(s.KeyName, name)
	if s.KeyName == "" {
		return nil, cli.Exit(2, fmt.Sprintf("orch: %s doesn't name the key: add --dns-key", f.keyFile))
	}
	s.Key = secret
	return s, nil
}

var (
	tsigName      = lazyregexp.New(`(?m)^\s*key\s+"?([^"\s{]+)"?\s*\{`)
	tsigAlgorithm = lazyregexp.New(`algorithm\s+"?([^";\s]+)"?\s*;`)
	tsigSecret    = lazyregexp.New(`secret\s+"?([^";\s]+)"?\s*;`)
)

// parseTSIG returns the key in a file as tsig-keygen writes it, or in one with only the secret, which is base64. name
// is empty if the file has none.
func parseTSIG(text string) (name string, secret []byte, err error) {
	encoded := strings.TrimSpace(text)
	if m := tsigSecret.FindStringSubmatch(text); m != nil {
		encoded = m[1]
		if m := tsigName.FindStringSubmatch(text); m != nil {
			name = m[1]
		}
		if m := tsigAlgorithm.FindStringSubmatch(text); m != nil && !strings.EqualFold(m[1], "hmac-sha256") {
			return "", nil, fmt.Errorf(
				"the key is for %s: create one for hmac-sha256, for example with `tsig-keygen %s`",
				m[1], name)
		}
	}
	if secret, err = base64.StdEncoding.DecodeString(encoded); err != nil || len(secret) == 0 {
		return "", nil, fmt.Errorf("it has no TSIG key: expected the output of `tsig-keygen`, or one line of base64")
	}
	return name, secret, nil
}

// dnsText returns how the cluster changes DNS, for people.
func dnsText(s *api.DnsSettings) string {
	switch {
	case s.GetServer() != "":
		return fmt.Sprintf("updates of %s with key %s", s.Server, s.KeyName)
	case s.GetExec() != "":
		return "command " + s.Exec
	}
	return ""
}
