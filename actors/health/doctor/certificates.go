package doctor

import (
	"fmt"
	"time"

	"chronik/protocol/adminapi"
)

// Certificate is the state of one of a node's TLS servers.
type Certificate struct {
	To      string    // the server's clients, as named in messages
	Flags   string    // the flags that name the certificate and key files
	Expires time.Time // expiry of the node's own certificate
	Problem string    // why a changed file was not loaded; empty if all were
	// Flaw completes the sentence "the certificate ...", if clients reject it for another reason than
	// its expiry.
	Flaw string
	// Intermediate, CA and CRL are the first of their kind to expire.
	Intermediate, CA, CRL Expiry
}

// Expiry is the expiry of a CA certificate or CRL. It is zero if there is none.
type Expiry struct {
	Subject string // of the CA
	At      time.Time
	Flag    string // the flag that names the file
}

func judgeCertificates(f *Facts) (out []symptom) {
	for i := range f.Certificates {
		c := &f.Certificates[i]
		add := func(subject, problem, advice string) {
			out = append(out, symptom{Finding: adminapi.Finding{
				Kind: adminapi.KindCertificate, Subject: subject + " for " + c.To, Problem: problem,
				Advice: advice + "; the node reloads its files without a restart",
			}})
		}
		replace := "write a new certificate chain and key to the files named by " + c.Flags
		if when := expiring(f.Now, c.Expires); when != "" {
			add("certificate", fmt.Sprintf("the certificate for %s %s; they cannot connect with an expired certificate", c.To, when), replace)
		}
		if c.Flaw != "" {
			add("validity of the certificate", fmt.Sprintf("the certificate for %s %s", c.To, c.Flaw), replace)
		}
		if c.Problem != "" {
			add("TLS files", fmt.Sprintf("a changed TLS file for %s was not loaded: %s", c.To, c.Problem), "correct the file")
		}
		if when := expiring(f.Now, c.Intermediate.At); when != "" {
			add("intermediate", fmt.Sprintf("the intermediate CA %q of the certificate for %s %s; they cannot connect with an expired chain", c.Intermediate.Subject, c.To, when), replace)
		}
		if when := expiring(f.Now, c.CA.At); when != "" {
			add("CA", fmt.Sprintf("the CA %q for %s %s; certificates from an expired CA are rejected", c.CA.Subject, c.To, when),
				"renew or remove it in the file named by "+c.CA.Flag+", or run 'chronik secure rotate' if it is the CA of a bundle")
		}
		if at := c.CRL.At; !at.IsZero() && !at.After(f.Now) {
			add("CRL", fmt.Sprintf("the CRL of %q for %s %s; it is still enforced, but later revocations are unknown", c.CRL.Subject, c.To, expiring(f.Now, at)),
				"write a current CRL to the file named by "+c.CRL.Flag)
		}
	}
	return out
}

// expiring describes an expiry that has passed or is within [ExpiryWarning], and returns "" for any other.
func expiring(now, at time.Time) string {
	switch left := at.Sub(now); {
	case at.IsZero() || left >= ExpiryWarning:
		return ""
	case left <= 0:
		return "expired at " + at.UTC().Format(time.DateTime) + " UTC"
	}
	return "expires at " + at.UTC().Format(time.DateTime) + " UTC"
}
