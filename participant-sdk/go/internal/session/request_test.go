package session

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

// No coordinator of this version sends an unknown code.
func TestUnknownErrorCodeLeavesTheRequestInDoubt(t *testing.T) {
	for code, want := range map[string]bool{"not_ready": false, "from_a_later_version": true} {
		var failed atomic.Bool
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if !failed.Swap(true) {
				http.Error(w, `{"code": "`+code+`"}`, http.StatusServiceUnavailable)
			}
		}))
		defer server.Close()
		s := &Session{endpoint: server.URL, Ctx: t.Context()}
		c := &Client{ctx: t.Context(), transport: &http.Transport{}, current: s}
		if inDoubt, err := c.Call(t.Context(), Request{Path: "/v1/sagas"}, nil); inDoubt != want || err != nil {
			t.Errorf("after %s, the result is %v and %v, want %v and nil", code, inDoubt, err, want)
		}
	}
}

func TestSessionIgnoresUnknownFields(t *testing.T) {
	if err := json.Unmarshal([]byte(`{"session": "7", "ctx": 1, "end": 2}`), new(Session)); err != nil {
		t.Error(err)
	}
}
