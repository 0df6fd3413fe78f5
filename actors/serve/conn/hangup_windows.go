package conn

// pollHangUp is never called: nodes do not run on Windows.
func pollHangUp(uintptr) bool { return false }
