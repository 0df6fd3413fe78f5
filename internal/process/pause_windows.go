package process

// Pause and Resume do nothing: nodes do not run on Windows.
func (*Node) Pause()  {}
func (*Node) Resume() {}
