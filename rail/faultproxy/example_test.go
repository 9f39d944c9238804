package faultproxy_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"

	"railyard/rail/faultproxy"
)

func Example() {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	proxy, err := faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0", Target: server.Listener.Addr().String()})
	if err != nil {
		panic(err)
	}
	defer proxy.Close()

	proxy.Cut(faultproxy.Reset)
	_, err = server.Client().Head("http://" + proxy.Addr())
	fmt.Println("reachable while cut:", err == nil)
	proxy.Heal()
	_, err = server.Client().Head("http://" + proxy.Addr())
	fmt.Println("reachable once healed:", err == nil)
	// Output:
	// reachable while cut: false
	// reachable once healed: true
}
