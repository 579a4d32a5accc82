package fragments

import "vow.invalid/vow/vowpgx"

var (
	orders    *vowpgx.Pool
	messageID string
)
