package main

import "railyard/rma"

// scatter puts pieces into the slot at an offset and into its mirror, and gets them back.
func scatter(l *load, key rma.Key, at uint64, mirror []byte, n int) {
	lengths := [][]int{{200}, {1, 3000, 700}, {4 << 10, 20 << 10}}[n%3]
	data, back := pattern(n+1, slotSize/4), make([]byte, slotSize/4)
	var puts, gets []rma.Piece
	for i, from := 0, 0; from < len(data); i++ {
		to, offset := min(from+lengths[i%len(lengths)], len(data)), at+uint64(2*from)
		puts = append(puts, rma.Piece{Offset: offset, Data: data[from:to]})
		gets = append(gets, rma.Piece{Offset: offset, Data: back[from:to]})
		from += copy(mirror[offset:], data[from:to])
	}
	check(l.peer.PutV(ctx, key, puts))
	check(l.peer.GetV(ctx, key, gets))
	expect("pieces", back, data)
	l.count("vectors")
}
