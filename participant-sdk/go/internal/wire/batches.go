package wire

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
)

// members is a JSON object. Unlike a struct, it compares names with regard to case.
type members = map[string]json.RawMessage

// ReportsErrors reports whether the body of a 2xx is a GraphQL response with errors, or a batch of GraphQL or tRPC
// with a failed item.
func ReportsErrors(status int, body []byte) bool {
	if !bytes.Contains(body, []byte(`"error`)) {
		return false // spares most responses the decoding
	}
	if hasGraphQLErrors(body) {
		return true
	}

	return slices.ContainsFunc(elementsOf(body), func(item json.RawMessage) bool {
		isFailedInTRPC := status == http.StatusMultiStatus && membersOf(item)["error"] != nil
		return isFailedInTRPC || hasGraphQLErrors(item)
	})
}

func hasGraphQLErrors(response json.RawMessage) bool {
	object := membersOf(response)
	for name := range object {
		if name != "data" && name != "errors" && name != "extensions" {
			return false
		}
	}

	hasMessage := func(item json.RawMessage) bool { return membersOf(item)["message"] != nil }
	return slices.ContainsFunc(elementsOf(object["errors"]), hasMessage)
}

// membersOf returns nil unless the value is an object.
func membersOf(value json.RawMessage) (object members) {
	_ = json.Unmarshal(value, &object)
	return object
}

// elementsOf returns nil unless the value is a list.
func elementsOf(value json.RawMessage) (list []json.RawMessage) {
	_ = json.Unmarshal(value, &list)
	return list
}
