//go:build !linux

package machine

// ForgetFiles does nothing: other kernels have no call for it.
func ForgetFiles(string) {}
