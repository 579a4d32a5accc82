package adapter

// HeldResponse is implemented by the http.ResponseWriter that Vow's middleware passes to a handler in a transaction.
// The adapters of web frameworks use it.
type HeldResponse interface {
	// MarkFailed rolls the request back, because its response is that for an error although it may have the status 2xx.
	// The response keeps its status and body.
	MarkFailed()
}
