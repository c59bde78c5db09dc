package traefik

import (
	"cmp"
	"strings"
)

// harmlessTLSOptions don't decide who may connect (pkg/tls/tls.go).
const harmlessTLSOptions = `maxversion ciphersuites curvepreferences snistrict alpnprotocols disablesessiontickets
	preferserverciphersuites`

func (im *Project) applyTLSOptions(c *candidate, name, from string) {
	standard := c.proxy.lookup("tls.options", "default", "file")
	d := c.proxy.lookup("tls.options", name, from)
	if name == "" || name == "default" {
		if d, name = standard, "default"; d == nil {
			return
		}
	}
	if d == nil || d.conflicts || d.provider != "file" {
		c.lacks("its TLS options %s, which may ask for client certificates, aren't defined once in the project", name)
		return
	}
	c.tlsOptions = cmp.Or(c.tlsOptions, d.name)
	c.skipsDefault = c.skipsDefault || c.tlsOptions != "default" && standard != nil && standard.get("clientauth") != nil
	for key, s := range d.leaves {
		switch {
		case key == "clientauth.cafiles", key == "clientauth.clientauthtype":
		case key == "minversion" && s.value <= "VersionTLS12":
		case isAmong(key, harmlessTLSOptions):
			c.note("the TLS option %s of Traefik is left out", key)
		default:
			c.lacks("routes have nothing like its TLS option %s", key)
		}
	}
	files := commaList(im.settled(d.get("clientauth.cafiles")))
	switch kind := im.settled(d.get("clientauth.clientauthtype")); {
	case kind == "NoClientCert", kind == "" && files == nil:
	case kind == "RequestClientCert", kind == "VerifyClientCertIfGiven":
		c.note("Traefik's optional client certificates are left out")
	case files != nil && (kind == "" || kind == "RequireAndVerifyClientCert"): // pkg/tls/tlsmanager.go
		ca := im.certificates(c, files, "its client certificates")
		if c.clientCA != "" && c.clientCA != ca {
			c.lacks("it and its entry point trust different CAs for client certificates")
		}
		c.clientCA = ca
	default:
		c.lacks("routes have nothing like its clientAuthType %s", kind)
	}
}

// certificates returns the CAs in a list of files or PEM texts. of says what they verify.
func (im *Project) certificates(c *candidate, files []string, of string) string {
	var all []string
	for _, file := range files {
		content, err := file, error(nil)
		if !strings.HasPrefix(file, "-----BEGIN") {
			content, err = im.proxyFile(c.proxy, file)
		}
		if err != nil {
			c.lacks("the CA of %s is unknown: %v", of, err)
		}
		all = append(all, strings.TrimSpace(content))
	}
	return strings.Join(all, "\n") + "\n"
}
