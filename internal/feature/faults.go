package feature

// Faults means that the peer understands wire.CodeFault.
const Faults Set = 1 << 24

func init() {
	known = append(known, struct {
		bit  Set
		name string
	}{Faults, "faults"})
}
