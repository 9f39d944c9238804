package tcp

import "golang.org/x/sys/unix"

// Packets implements rail.LossCounter. A retransmission that the peer reports as a duplicate is not a loss.
func (c *Conn) Packets() (sent, lost uint32, ok bool) {
	info, ok := ask(c, tcpInfo)
	if !ok {
		return 0, 0, false
	}
	return info.Data_segs_out, info.Total_retrans - info.Dsack_dups, true
}

// Acknowledged returns how many bytes the peer's kernel has acknowledged, and whether it owes an acknowledgement. It owes none while its
// receive window is full and it answers the probes of that window.
//
// Plumbing: applications do not need it.
func (c *Conn) Acknowledged() (total uint64, awaited, ok bool) {
	info, ok := ask(c, tcpInfo)
	if !ok {
		return 0, false, false
	}
	return acknowledged(info)
}

func acknowledged(info *unix.TCPInfo) (total uint64, awaited, ok bool) {
	if info.Bytes_acked == 0 && info.Snd_mss == 0 { // gVisor and emulators leave these fields empty, which says nothing about the path
		return 0, false, false
	}
	windowFull := info.Snd_wnd < info.Snd_mss && info.Probes <= 1
	return info.Bytes_acked, info.Unacked > 0 || info.Notsent_bytes > 0 && !windowFull, true
}

// Unread reports whether the kernel holds received bytes that have not been read.
//
// Plumbing: applications do not need it.
func (c *Conn) Unread() bool {
	n, _ := ask(c, func(fd uintptr) (int, error) { return unix.IoctlGetInt(int(fd), unix.SIOCINQ) })
	return n > 0
}

func tcpInfo(fd uintptr) (*unix.TCPInfo, error) {
	return unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
}
