package paths

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
)

// maxTranslations bounds each table of Translations. A full one starts over.
const maxTranslations = 4 * MaxAddresses

// Translations records what connections have shown about the NATs and proxies between two nodes, which no routing table does. The zero
// value has none.
//
// Invariant: the maps are replaced, never changed, so a copy may be read in another goroutine.
type Translations struct {
	// At the acceptor, sources maps each of the opener's addresses that has connected to the source address of its latest connection.
	// translated is set once the two have differed.
	sources    map[netip.Addr]netip.Addr
	translated bool
	// At the opener, proxies maps an address that the peer does not list to the one behind it, or to "" if the peer does not say.
	proxies map[string]string
}

func with[K comparable, V any](old map[K]V, key K, value V) map[K]V {
	m := make(map[K]V)
	if len(old) < maxTranslations {
		maps.Copy(m, old)
	}
	m[key] = value
	return m
}

func unzoned(address string) netip.Addr { return IP(address).WithZone("") }

// NoteSource records that a connection which the opener has bound to one address has arrived from source. advertised are the opener's
// addresses. It reports whether routes must be looked up again.
func (t *Translations) NoteSource(bound, source string, advertised []string) bool {
	ip, seen := unzoned(bound), unzoned(source)
	if slices.ContainsFunc(advertised, func(a string) bool { return unzoned(a) == seen }) {
		ip = seen // the opener advertises its NAT's address
	}
	if !Routed(bound) || !seen.IsValid() || t.sources[ip] == seen {
		return false
	}
	t.sources, t.translated = with(t.sources, ip, seen), t.translated || ip != seen
	return t.translated
}

// Mark adds what is known about one of the opener's addresses.
func (t *Translations) Mark(a *Address) {
	if t.translated {
		a.Translated, a.Source = true, cmp.Or(t.sources[unzoned(a.Address)], t.sources[unzoned(a.Bound)])
	}
}

// NoteProxy records which of the acceptor's addresses a proxy leads to.
func (t *Translations) NoteProxy(proxy, behind string) { t.proxies = with(t.proxies, proxy, behind) }

// Behind returns what NoteProxy has recorded.
func (t *Translations) Behind(proxy string) (behind string, noted bool) {
	behind, noted = t.proxies[proxy]
	return behind, noted
}
