// Package pki generates and stores the secrets of a secured cluster. A [Bundle] holds the secrets
// that all nodes share, including the cluster CA. A [Node] uses the bundle to issue and renew its
// own certificates, and stores its progress in a rotation.
//
// Anyone who has a bundle can issue node certificates, so a bundle never appears in a log, in
// output or in a metric.
package pki
