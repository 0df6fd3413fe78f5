// Package adminapi defines the JSON requests and responses of the HTTP admin API. The server and
// its clients share them. Field names and enumerated values are released and must not change; new
// ones may be added. The comments of types and fields become the descriptions in
// docs/reference/openapi.json.
package adminapi
