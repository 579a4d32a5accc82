"""The checks of the Go SDK: gofmt, go vet, go test and the README."""
