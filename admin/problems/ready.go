package problems

// Readiness is implemented by the admin.Drainer of a node, whose admin server then answers probes.
type Readiness interface {
	// NotReady returns why the node should get no work, or "". The reason has no name or address, because anybody can read it.
	NotReady() string
}
