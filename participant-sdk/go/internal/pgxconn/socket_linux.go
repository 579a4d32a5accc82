package pgxconn

import (
	"net"
	"syscall"
)

// tcpUserTimeout is TCP_USER_TIMEOUT, which the package syscall lacks on some architectures.
const tcpUserTimeout = 18

// setUserTimeout makes the socket fail if its data stays unacknowledged.
func setUserTimeout(socket *net.TCPConn) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return
	}

	timeoutMs := int(SocketTimeout.Milliseconds())
	_ = raw.Control(func(fd uintptr) {
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, timeoutMs)
	})
}
