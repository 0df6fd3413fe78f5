package certs

import (
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Rules map the subject of a client certificate to a principal's name, like Kafka's
// ssl.principal.mapping.rules. Without rules the subject is the name.
type Rules []rule

type rule struct {
	subject *regexp.Regexp // nil: DEFAULT, which keeps any subject unchanged
	name    string         // a template for Regexp.Expand
	letters func(string) string
}

// ruleText matches one rule and its separator.
var ruleText = regexp.MustCompile(`^\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)`)

// replacementPart matches what is special in a Java replacement: an escaped character, a named or
// numbered group, or a lone dollar sign.
var replacementPart = regexp.MustCompile(`\\.|\$\{\w+\}|\$\d*`)

// template translates a Java replacement into a template for [regexp.Regexp.Expand]. A backslash
// makes the next character literal. A group number takes as many digits as name an existing group;
// if none do, it is literal text, as in Kafka.
func template(replacement string, groups int) string {
	return replacementPart.ReplaceAllStringFunc(replacement, func(part string) string {
		switch {
		case part[0] == '\\':
			return strings.ReplaceAll(part[1:], "$", "$$")
		case strings.HasPrefix(part, "${"):
			return part
		}
		for end := len(part); end > 1; end-- {
			if n, err := strconv.Atoi(part[1:end]); err == nil && n <= groups {
				return "${" + strconv.Itoa(n) + "}" + part[end:]
			}
		}
		return "$" + part
	})
}

// ParseRules parses comma-separated rules: DEFAULT or RULE:REGEX/NAME/, optionally followed by L or
// U for lower or upper case.
func ParseRules(s string) (Rules, error) {
	var rules Rules
	for rest := s; strings.TrimSpace(rest) != ""; {
		m := ruleText.FindStringSubmatch(rest)
		if m == nil {
			return nil, fmt.Errorf("principal mapping rule %q is neither DEFAULT nor RULE:REGEX/NAME/ with an optional L or U", strings.TrimSpace(rest))
		}
		rest = rest[len(m[0]):]
		if m[1] != "" {
			rules = append(rules, rule{})
			continue
		}
		subject, err := regexp.Compile("^(?:" + m[2] + ")$")
		if err != nil {
			return nil, fmt.Errorf("principal mapping rule %q: %w", m[2], err)
		}
		r := rule{subject: subject, name: template(m[3], subject.NumSubexp())}
		switch m[4] {
		case "L":
			r.letters = strings.ToLower
		case "U":
			r.letters = strings.ToUpper
		}
		rules = append(rules, r)
	}
	return rules, nil
}

// Name returns the name for a subject. The first rule that matches the whole subject applies.
func (rs Rules) Name(subject string) (string, error) {
	for _, r := range rs {
		if r.subject == nil {
			return subject, nil
		}
		match := r.subject.FindStringSubmatchIndex(subject)
		if match == nil {
			continue
		}
		name := string(r.subject.ExpandString(nil, r.name, subject, match))
		if name == "" {
			return "", fmt.Errorf("a principal mapping rule maps the subject %q to an empty name", subject)
		}
		if r.letters != nil {
			name = r.letters(name)
		}
		return name, nil
	}
	if len(rs) == 0 {
		return subject, nil
	}
	return "", fmt.Errorf("no principal mapping rule matches the subject %q", subject)
}

// keywords are the attributes that RFC 2253 has names for.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

// Subject returns a certificate's RawSubject as RFC 2253 text, exactly as Java formats it,
// because ACLs taken over from Kafka contain that form.
func Subject(raw []byte) (string, error) {
	var names []asn1.RawValue
	if rest, err := asn1.Unmarshal(raw, &names); err != nil || len(rest) > 0 {
		return "", fmt.Errorf("subject of %d bytes: %w", len(raw), err)
	}
	var out []string
	for _, set := range slices.Backward(names) {
		var parts []string
		for rest := set.Bytes; len(rest) > 0; {
			var a struct {
				Type  asn1.ObjectIdentifier
				Value asn1.RawValue
			}
			var err error
			if rest, err = asn1.Unmarshal(rest, &a); err != nil {
				return "", fmt.Errorf("subject: %w", err)
			}
			parts = append(parts, attribute(a.Type.String(), a.Value))
		}
		out = append(out, strings.Join(parts, "+"))
	}
	return strings.Join(out, ","), nil
}

func attribute(id string, value asn1.RawValue) string {
	name, known := keywords[id]
	var s string
	if _, err := asn1.Unmarshal(value.FullBytes, &s); !known || err != nil {
		if !known {
			name = id
		}
		return name + "=#" + hex.EncodeToString(value.FullBytes)
	}
	return name + "=" + escape(s)
}

// escape escapes the special characters of a distinguished name.
func escape(s string) string {
	var b strings.Builder
	inner := strings.Trim(s, " ")
	for range len(s) - len(strings.TrimLeft(s, " ")) {
		b.WriteString(`\ `)
	}
	for _, r := range inner {
		switch {
		case r == 0:
			b.WriteString(`\00`)
			continue
		case strings.ContainsRune(`,=+<>#;"\`, r):
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	if inner != "" {
		for range len(s) - len(strings.TrimRight(s, " ")) {
			b.WriteString(`\ `)
		}
	}
	return b.String()
}
