package dns

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/miekg/dns"
)

// Resolve asks the server on a network's gateway for the addresses of a name, over "udp4" or "tcp4". It opens its
// socket on the calling goroutine, and thus in that thread's network namespace. ctx must have a deadline.
func Resolve(ctx context.Context, transport, gateway, name string) ([]string, error) {
	c, err := new(net.Dialer).DialContext(ctx, transport, net.JoinHostPort(gateway, port))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	deadline, _ := ctx.Deadline()
	client := dns.Client{Timeout: time.Until(deadline)}
	query := new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.TypeA)
	response, _, err := client.ExchangeWithConnContext(ctx, query, &dns.Conn{Conn: c})
	if err != nil {
		return nil, err
	}
	if response.Rcode != dns.RcodeSuccess {
		return nil, fmt.Errorf("the server responds with %s", dns.RcodeToString[response.Rcode])
	}
	var addresses []string
	for _, record := range response.Answer {
		if a, ok := record.(*dns.A); ok {
			addresses = append(addresses, a.A.String())
		}
	}
	return addresses, nil
}
