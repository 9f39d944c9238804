package admin

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
)

const (
	// policy lets the page use what comes from here, and nothing else; nobody may put it into a frame.
	policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
	// passHeader carries the pass. It is not a cookie, which a browser would send to every port of the host, and not Authorization, which a
	// proxy may need.
	passHeader = "Railyard-Pass"
)

// guard authorizes requests. It does not throttle wrong tokens: a throttle stops guessing only if it refuses the right token too, and then
// any client can lock the operator out. The token's length is the defense.
type guard struct {
	token []byte // hashed; nil: none
	pass  string // what the page keeps instead of the token
	cross *http.CrossOriginProtection
}

func newGuard(token string) *guard {
	g := &guard{cross: http.NewCrossOriginProtection()}
	if token != "" {
		sum := sha256.Sum256([]byte(token))
		g.token = sum[:]
		mac := hmac.New(sha256.New, []byte(token))
		_, _ = mac.Write([]byte("railyard admin pass")) // a hash takes everything
		g.pass = hex.EncodeToString(mac.Sum(nil))
	}
	return g
}

// wrap puts the guard before a handler. public reports whether a request needs no token.
func (g *guard) wrap(next http.Handler, public func(*http.Request) bool) http.Handler {
	if g.token == nil {
		next = ownersOnly(next)
	}
	next = g.cross.Handler(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		switch {
		case g.token == nil && !local(r.Host):
			http.Error(w, "invalid Host header: use 127.0.0.1 or localhost",
				http.StatusMisdirectedRequest)
		case g.token != nil && r.Method == http.MethodPost && r.URL.Path == "/login":
			g.cross.Handler(http.HandlerFunc(g.login)).ServeHTTP(w, r)
		case g.token == nil, g.known(r):
			markAuthorized(r.Context())
			next.ServeHTTP(w, r)
		case public(r):
			next.ServeHTTP(w, r)
		default:
			refuse(w, "token required: send Authorization: Bearer TOKEN")
		}
	})
}

// ownersOnly lets every user of the host read, but only root and the node's user change anything.
func ownersOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			if err := checkUser(r); err != nil {
				http.Error(w, "only root and the node's user may change the node, but "+err.Error()+
					" (use sudo, or give the node an admin token)", http.StatusForbidden)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// local tells whether a request was for this host by a name that no other site can have.
func local(host string) bool {
	name, _, err := net.SplitHostPort(host)
	if err != nil {
		name = host
	}
	if name == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(strings.Trim(name, "[]"))
	return err == nil && ip.IsLoopback()
}

// known reports whether the request shows the token, or the pass that it earned.
func (g *guard) known(r *http.Request) bool {
	if subtle.ConstantTimeCompare([]byte(r.Header.Get(passHeader)), []byte(g.pass)) == 1 {
		return true
	}
	token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	return ok && g.right(token)
}

func (g *guard) right(token string) bool {
	sum := sha256.Sum256([]byte(token))
	return subtle.ConstantTimeCompare(sum[:], g.token) == 1
}

// login answers the token from the page's form with the pass.
func (g *guard) login(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, maxCommand)
	if !g.right(r.PostFormValue("token")) {
		refuse(w, "Invalid token.")
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, g.pass)
}

func refuse(w http.ResponseWriter, why string) {
	w.Header().Set("WWW-Authenticate", `Bearer realm="railyard"`)
	w.Header().Set("Cache-Control", "no-store")
	http.Error(w, why, http.StatusUnauthorized)
}
