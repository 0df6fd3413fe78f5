// Package status gathers what people and monitors are told of a node and its cluster. It looks at
// the node each second and has package doctor judge that; all else it looks up when somebody asks.
package status
