//go:build !linux

package vowpgx

import "net"

// setUserTimeout does nothing, because only Linux has TCP_USER_TIMEOUT.
func setUserTimeout(*net.TCPConn) {}
