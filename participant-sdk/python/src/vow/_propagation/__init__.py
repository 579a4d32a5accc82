"""The rules by which HTTP servers and clients pass on transactions, independent of any framework."""
