package admin

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"net"
	"net/http"
	"net/netip"
	"strings"
)

const (
	// policy lets the page use what comes from here, and nothing else; nobody may put it into a frame.
	policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
)

// guard authorizes requests. It does not throttle wrong tokens: a throttle stops guessing only if it refuses the right token too, and then
// any client can lock the operator out. The token's length is the defense.
type guard struct {
	token []byte // hashed; nil: none
	// cookie and pass are the name and value of the cookie of who has shown it. A browser shares cookies among the ports of a host, so
	// each token has its own name.
	cookie, pass string
	cross        *http.CrossOriginProtection
}

func newGuard(token string) *guard {
	g := &guard{cross: http.NewCrossOriginProtection()}
	if token != "" {
		sum := sha256.Sum256([]byte(token))
		g.token = sum[:]
		mac := hmac.New(sha256.New, []byte(token))
		_, _ = mac.Write([]byte("railyard admin page")) // a hash takes everything
		g.pass = hex.EncodeToString(mac.Sum(nil))
		name := sha256.Sum256([]byte(g.pass))
		g.cookie = "railyard-" + hex.EncodeToString(name[:4])
	}
	return g
}

// wrap puts the guard before a handler.
func (g *guard) wrap(next http.Handler) http.Handler {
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
		case g.token == nil, g.known(r):
			markAuthorized(r.Context())
			next.ServeHTTP(w, r)
		case r.Method == http.MethodPost && r.URL.Path == "/login":
			g.cross.Handler(http.HandlerFunc(g.login)).ServeHTTP(w, r)
		case r.URL.Path == readyPath:
			next.ServeHTTP(w, r)
		case r.Method == http.MethodGet && (r.URL.Path == "/page.css" || r.URL.Path == "/icon.svg"):
			next.ServeHTTP(w, r) // nothing of the node is in them
		default:
			g.ask(w, r)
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

// known tells whether the request shows the token, or the cookie that it earned.
func (g *guard) known(r *http.Request) bool {
	if c, err := r.Cookie(g.cookie); err == nil && subtle.ConstantTimeCompare([]byte(c.Value), []byte(g.pass)) == 1 {
		return true
	}
	token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	return ok && g.right(token)
}

func (g *guard) right(token string) bool {
	sum := sha256.Sum256([]byte(token))
	return subtle.ConstantTimeCompare(sum[:], g.token) == 1
}

// login takes the token from the page's form.
func (g *guard) login(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, maxCommand)
	if !g.right(r.PostFormValue("token")) {
		g.ask(w, r)
		return
	}
	http.SetCookie(w, &http.Cookie{Name: g.cookie, Value: g.pass, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode})
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

// ask says that a token is wanted, to people with a form.
func (g *guard) ask(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("WWW-Authenticate", `Bearer realm="railyard"`)
	w.Header().Set("Cache-Control", "no-store")
	if !strings.Contains(r.Header.Get("Accept"), "text/html") {
		http.Error(w, "token required: send Authorization: Bearer TOKEN", http.StatusUnauthorized)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(http.StatusUnauthorized)
	wrong := ""
	if r.Method == http.MethodPost {
		wrong = `<p class="alert" role="alert">Invalid token.</p>`
	}
	_, _ = w.Write([]byte(`<!doctype html><html lang="en"><head><meta charset="utf-8"><title>Railyard</title>
<meta name="viewport" content="width=device-width"><link rel="icon" href="/icon.svg"><link rel="stylesheet" href="/page.css"></head>
<body class="login"><main><h1>Railyard</h1><form method="post" action="/login">` + wrong + `
<label>Admin token <input type="password" name="token" autocomplete="current-password" required autofocus></label>
<button>Sign in</button></form></main></body></html>`))
}
