// Package pki generates and stores the secrets of a secured cluster. A [Bundle] holds what all
// nodes share, above all the cluster CA. A [Node] issues and renews its own certificates with it,
// and keeps its phase of a rotation.
//
// Anyone who has a bundle can issue node certificates. It appears in no log, output or metric.
package pki
