package stream

import "os"

// turn lets one stream at a time pass a large data frame to an endpoint. The endpoint pauses such a sender briefly when its rails are
// behind. If all streams paused at once, together they would still outrun the rails, and each would queue a whole window in memory.
//
// A pause without a time limit would bound the queue too, but at one frame for each stream. With 512 streams that takes about a third
// longer (BenchmarkManyStreams in package actors).
//
// Invariant: the holder waits for nothing but that pause, so a stream without credit delays no other.
type turn chan struct{}

func newTurn() turn { return make(turn, 1) }

func (t turn) release() { <-t }

// takeTurn waits for credit, and then for the turn. Called with writing held, so the credit is still there when it returns.
func (s *stream) takeTurn() error {
	for {
		s.mu.Lock()
		_, err := s.awaitCredit()
		stopped := s.stopped.wait() // not changed: a writer that wakes loses its place in the queue
		s.mu.Unlock()
		if err != nil {
			return err
		}
		select {
		case s.turn <- struct{}{}:
			return nil
		case <-stopped:
		case <-s.writeBy.wait():
			return os.ErrDeadlineExceeded
		}
	}
}
