package member

import "railyard/examples/replicator/internal/spare"

// sources knows which memory puts read from, by its first byte, so that a client's write gives its own to a later one: memory that was used
// a moment ago is in a processor's cache, and new memory costs more than all copies of a write together.
//
// Owner: turn. Invariant: it has no more than there are puts under way.
type sources map[*byte]*source

type source struct {
	puts  int    // that read from it
	spent []byte // what serves another once there are none; nil: somebody needs it
}

// read says that one more put reads from data.
func (s sources) read(data []byte) {
	x := s[&data[0]]
	if x == nil {
		x = new(source)
		s[&data[0]] = x
	}
	x.puts++
}

// left says that a put that has read from data has ended, well or not.
func (s sources) left(data []byte) {
	x := s[&data[0]]
	if x.puts--; x.puts > 0 {
		return
	}
	delete(s, &data[0])
	if x.spent != nil {
		spare.Give(&x.spent)
	}
}

// spent says that nobody but puts needs data any more.
func (s sources) spent(data []byte) {
	if x := s[&data[0]]; x != nil {
		x.spent = data
		return
	}
	spare.Give(&data)
}
