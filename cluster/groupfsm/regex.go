package groupfsm

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
)

const (
	// maxRegexSize limits an expression's bytes, and its terms with repetitions expanded. The
	// coordinator matches it against all topics within one decision.
	maxRegexSize = 16 << 10
	// operatorTerms is what an operator or a character class counts for. Unlike the characters of a
	// literal, all of them can be active at every position of a name.
	operatorTerms = 8
	// regexPauseMs is the shortest time between two resolutions of an expression.
	regexPauseMs = 1000
)

// expression is a resolved regular expression of a group.
type expression struct {
	*regexValue

	catalog    uint64 // the catalog's edition at the last resolution, or 0 if another leader made it
	resolvedMs int64
}

// catalog caches the names of all topics.
type catalog struct {
	version uint64 // Topics.Version + 1
	edition uint64 // counts the changes of names, from 1
	names   []string
}

func (c *Coordinator) currentCatalog() *catalog {
	if version := c.topics.Version() + 1; version != c.catalog.version {
		c.catalog.version = version
		if names := c.topics.Names(); c.catalog.edition == 0 || !slices.Equal(names, c.catalog.names) {
			c.catalog.names = names
			c.catalog.edition++
		}
	}
	return &c.catalog
}

// compileRegex returns an expression that matches whole names.
func compileRegex(text string) (*regexp.Regexp, error) {
	tooLarge := fmt.Errorf("it exceeds %d bytes or terms", maxRegexSize)
	if len(text) > maxRegexSize {
		return nil, tooLarge
	}
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if regexTerms(tree) > maxRegexSize {
		return nil, tooLarge
	}
	return regexp.Compile("^(?:" + tree.String() + ")$") // not text, which may end inside \Q
}

func regexTerms(re *syntax.Regexp) int {
	n := operatorTerms
	if re.Op == syntax.OpLiteral {
		n = len(re.Rune)
	}
	for _, sub := range re.Sub {
		n += regexTerms(sub) * max(re.Min, re.Max, 1)
	}
	return min(n, maxRegexSize+1)
}

// matches returns the topics of an expression, sorted.
func (d *draft) matches(text string) []string {
	if e := d.regexes[text]; e != nil {
		return e.Topics
	}
	return nil
}

// regexStale reports whether an expression is new, or topics or ACLs may have changed its result.
func (c *Coordinator) regexStale(d *draft, text string, s *Settings, nowMs int64) bool {
	if text == "" {
		return false
	}
	e := d.regexes[text]
	if e == nil {
		return true
	}
	age := nowMs - e.resolvedMs
	return c.known && age >= regexPauseMs && (age >= s.RegexRefresh.Milliseconds() || e.catalog != c.currentCatalog().edition)
}

// resolveRegex matches an expression against the whole name of each topic that the caller may
// describe. It reports whether the result has changed, and writes nothing otherwise.
func (c *Coordinator) resolveRegex(g *group, text string, call Call) bool {
	d, all := g.consumer, c.currentCatalog()
	var topics []string
	if re, err := compileRegex(text); err == nil { // it compiled when the member subscribed
		for _, name := range all.names {
			if re.MatchString(name) && call.mayDescribe(name) {
				topics = append(topics, name)
			}
		}
	}
	old := d.regexes[text]
	if old != nil && slices.Equal(topics, old.Topics) {
		old.catalog, old.resolvedMs = all.edition, call.NowMs
		return false
	}
	d.bytes += stringsSize(topics) - stringsSize(d.matches(text))
	v := &regexValue{Topics: topics, Version: int64(all.version - 1), TimestampMs: c.stampMs(call.NowMs)}
	d.regexes[text], g.resized = &expression{v, all.edition, call.NowMs}, true
	g.stage(consumerRecord(g.id, text, v))
	return true
}

// dropUnusedRegex deletes an expression if no member subscribes to it.
func (g *group) dropUnusedRegex(text string) {
	if d := g.consumer; d.regexes[text] != nil && d.regexUsers[text] == 0 {
		d.bytes -= stringsSize(d.matches(text))
		delete(d.regexes, text)
		g.stage(consumerTombstone(regexType, g.id, text))
	}
}
