package fragments

import "vow.invalid/vow/vowpgx"

var (
	shop         *vowpgx.Pool
	withInterest func(int) int
)
