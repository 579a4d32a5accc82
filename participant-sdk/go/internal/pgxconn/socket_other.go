//go:build !linux

package pgxconn

import "net"

// setUserTimeout does nothing, because only Linux has TCP_USER_TIMEOUT.
func setUserTimeout(*net.TCPConn) {}
