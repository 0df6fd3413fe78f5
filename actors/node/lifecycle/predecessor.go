package lifecycle

import "chronik/cluster/metafsm"

// Predecessor returns the previous incarnation that this node has yet to replace, nil if there is
// none. It may be called from any goroutine.
func (l *Life) Predecessor(image *metafsm.Image) *metafsm.Broker {
	former := l.Dir.Identity().Former
	if former == nil {
		return nil
	}
	return (&succession{Life: l, former: *former}).predecessor(image)
}
