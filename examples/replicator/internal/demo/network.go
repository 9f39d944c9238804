package demo

import "railyard/rail/faultproxy"

// network is a set of proxies that are cut together. A cut is silent; join releases the bytes that it held.
//
// Owner: whoever called newNetwork, until remove.
type network struct{ proxies []*faultproxy.Proxy }

func newNetwork() *network { return new(network) }

// tap returns the address of a new proxy to target, which is HOST:PORT or unix:PATH.
func (n *network) tap(target string) (string, error) {
	p, err := faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0", Target: target})
	if err != nil {
		return "", err
	}
	n.proxies = append(n.proxies, p)
	return p.Addr(), nil
}

func (n *network) cut() {
	for _, p := range n.proxies {
		p.Cut(faultproxy.BlackHole)
	}
}

func (n *network) join() {
	for _, p := range n.proxies {
		p.Heal()
	}
}

func (n *network) remove() {
	for _, p := range n.proxies {
		_ = p.Close()
	}
}
