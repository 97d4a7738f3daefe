package wire

import "encoding/json"

// Query is the body of a query request. It holds the fields to return and a filter in Ganeti's format.
type Query struct {
	What    string          `json:"-"` // kind of object to query: "node" or "job"
	Fields  []string        `json:"fields"`
	QFilter json.RawMessage `json:"qfilter,omitempty"`
	Filter  json.RawMessage `json:"filter,omitempty"` // older name of qfilter
}

// QueryAnswer is the result of a query. Data has one row for each object, and Fields describes the
// columns.
type QueryAnswer struct {
	Data   [][]QueryCell `json:"data"`
	Fields []Field       `json:"fields"`
}

// QueryCell is a [status, value] pair in a query result. The status codes are Ganeti's: 0 normal, 1
// unknown field, 2 no data, 3 unavailable, 4 offline.
type QueryCell [2]any

// Field describes a field that can be queried.
type Field struct {
	Name  string `json:"name"`
	Title string `json:"title"`
	Kind  string `json:"kind"`
	Doc   string `json:"doc"`
}

// QueryFields lists the fields that can be queried.
type QueryFields struct {
	Fields []Field `json:"fields"`
}
