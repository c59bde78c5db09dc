package traefik

import (
	"cmp"
	"strings"
)

// harmlessTLSOptions don't decide who may connect (pkg/tls/tls.go).
const harmlessTLSOptions = `maxversion ciphersuites curvepreferences snistrict alpnprotocols disablesessiontickets
	preferserverciphersuites`

// applyTLS carries over the tls sections of the router and its entry point.
func (im *Project) applyTLS(c *candidate) {
	routerTLS := c.router.get("tls")
	entryTLS := c.entry.settings.get("http.tls")
	c.isTLS = im.hasSection(routerTLS) || im.hasSection(entryTLS)
	if im.hasSection(routerTLS) {
		im.applyTLSOptions(c, im.fixedValue(routerTLS.get("options")), c.router.provider)
	}
	entryOptions := im.fixedValue(entryTLS.get("options"))
	if !im.hasSection(entryTLS) || routerTLS.get("options") != nil {
		return
	}
	// In Traefik, a router's own tls section replaces the entry point's. But this one names no options, so its author
	// still expects those that the entry point names, which may ask for client certificates.
	if entryOptions != "" || !im.hasSection(routerTLS) {
		im.applyTLSOptions(c, entryOptions, "internal")
	}
}

// applyTLSOptions carries over the TLS options that a name means in a provider.
func (im *Project) applyTLSOptions(c *candidate, name, provider string) {
	defaults := c.proxy.lookup("tls.options", "default", "file")
	d := c.proxy.lookup("tls.options", name, provider)
	if name == "" || name == "default" {
		if defaults == nil {
			return // Traefik's built-in options guard nothing
		}
		d = defaults
		name = "default"
	}
	if d == nil || d.conflicts || d.provider != "file" {
		c.refuseGuard("its TLS options %s, which may ask for client certificates, aren't defined once in the project",
			name)
		return
	}
	c.tlsOptions = cmp.Or(c.tlsOptions, d.name)
	if c.tlsOptions != "default" && defaults != nil && defaults.get("clientauth") != nil {
		c.skipsDefault = true
	}
	for key, s := range d.leaves {
		switch {
		case key == "clientauth.cafiles", key == "clientauth.clientauthtype":
			continue // applyClientAuth reads them
		case key == "minversion" && s.value <= "VersionTLS12":
			continue // routes require TLS 1.2 anyway
		case isAmong(key, harmlessTLSOptions):
			c.note("the TLS option %s of Traefik is left out", key)
		default:
			c.refuseGuard("routes have nothing like its TLS option %s", key)
		}
	}
	im.applyClientAuth(c, d)
}

// applyClientAuth carries over the client certificates that a set of TLS options requires.
func (im *Project) applyClientAuth(c *candidate, d *definition) {
	files := commaList(im.fixedValue(d.get("clientauth.cafiles")))
	kind := im.fixedValue(d.get("clientauth.clientauthtype"))
	if kind == "NoClientCert" || (kind == "" && files == nil) {
		return
	}
	switch {
	case kind == "RequestClientCert", kind == "VerifyClientCertIfGiven":
		c.note("Traefik's optional client certificates are left out")
	case files != nil && (kind == "" || kind == "RequireAndVerifyClientCert"): // pkg/tls/tlsmanager.go
		ca := im.certificates(c, files, "its client certificates")
		if c.clientCA != "" && c.clientCA != ca {
			c.refuseGuard("it and its entry point trust different CAs for client certificates")
		}
		c.clientCA = ca
	default:
		c.refuseGuard("routes have nothing like its clientAuthType %s", kind)
	}
}

// certificates returns the CAs in a list of files or PEM texts. of says what they verify.
func (im *Project) certificates(c *candidate, files []string, of string) string {
	var all []string
	for _, file := range files {
		if strings.HasPrefix(file, "-----BEGIN") {
			all = append(all, strings.TrimSpace(file))
			continue
		}
		content, err := im.proxyFile(c.proxy, file)
		if err != nil {
			c.refuseGuard("the CA of %s is unknown: %v", of, err)
		}
		all = append(all, strings.TrimSpace(content))
	}
	return strings.Join(all, "\n") + "\n"
}
