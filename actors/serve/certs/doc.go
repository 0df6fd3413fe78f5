// Package certs loads and reloads the files of a node's TLS servers: certificates, keys, CAs and
// certificate revocation lists (CRLs). It also maps client certificates to principals. A file that
// cannot be used leaves its previous contents in use.
package certs
