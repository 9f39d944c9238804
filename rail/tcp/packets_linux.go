package tcp

import "golang.org/x/sys/unix"

// Packets implements rail.LossCounter. A retransmission that the peer reports as a duplicate is not a loss.
func (c *Conn) Packets() (sent, lost uint32, ok bool) {
	info, ok := ask(c, func(fd uintptr) (*unix.TCPInfo, error) {
		return unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	})
	if !ok {
		return 0, 0, false
	}
	return info.Data_segs_out, info.Total_retrans - info.Dsack_dups, true
}
