package doctor

import "chronik/actors/health/admin"

// Weakness is a security problem of a node or of its cluster. It is reported immediately, as a
// finding of kind [admin.KindInsecure].
type Weakness struct {
	// Subject identifies the weakness. Findings of several nodes with the same subject are merged,
	// so Problem and Advice must be true for each of those nodes.
	Subject string
	Problem string
	Advice  string
}

func judgeSecurity(f *Facts) (out []symptom) {
	for _, w := range f.Weaknesses {
		out = append(out, symptom{Finding: admin.Finding{Kind: admin.KindInsecure, Subject: w.Subject, Problem: w.Problem, Advice: w.Advice}})
	}
	return out
}
