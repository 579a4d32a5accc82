package fragments

import (
	"database/sql"
	"net/http"
	"net/http/httptest"
	"testing"
)

var (
	t      *testing.T
	db     *sql.DB
	router http.Handler
)
