// Package status reports the health of a node and its cluster: readiness, findings, cluster status,
// traffic, consumer lag and the related metrics. It collects facts every second for package doctor
// to evaluate, and gathers most other data on request.
package status
