package text

import (
	"fmt"
	"html"
	"strings"
)

// Markup builds an HTML page. A template package would disable the linker's dead code elimination.
type Markup struct{ strings.Builder }

// Add appends formatted HTML. The format must be trusted; string arguments are escaped.
func (m *Markup) Add(format string, args ...any) {
	for i, a := range args {
		if s, ok := a.(string); ok {
			args[i] = html.EscapeString(Show(s))
		}
	}
	fmt.Fprintf(m, format, args...)
}
