package process

// Pause and Resume are for nodes, which do not run here.
func (*Node) Pause()  {}
func (*Node) Resume() {}
