// Package machine reads hardware facts and the CPU and memory usage of processes from /proc. Where
// there is no /proc, it returns zero values instead of errors.
package machine

import (
	"os"
	"runtime"
	"strconv"
	"strings"
)

// Info describes a machine in a benchmark report.
type Info struct {
	OS     string `json:"os"`
	Arch   string `json:"arch"`
	Cores  int    `json:"cores"`
	CPU    string `json:"cpu,omitempty"`
	Memory int64  `json:"memory_bytes,omitempty"`
	Kernel string `json:"kernel,omitempty"`
	Go     string `json:"go"`
	// Load is the machine's load average when the run began.
	Load string `json:"load_average,omitempty"`
	// SharedWithServer reports whether the server ran on the same machine.
	SharedWithServer bool `json:"shared_with_server"`
}

// Facts describes this machine.
func Facts() Info {
	m := Info{OS: runtime.GOOS, Arch: runtime.GOARCH, Cores: runtime.NumCPU(), Go: runtime.Version()}
	m.CPU = field("/proc/cpuinfo", "model name")
	if kb, _, ok := strings.Cut(field("/proc/meminfo", "MemTotal"), " "); ok {
		if n, err := strconv.ParseInt(kb, 10, 64); err == nil {
			m.Memory = n << 10
		}
	}
	m.Kernel = strings.TrimSpace(read("/proc/sys/kernel/osrelease"))
	if fields := strings.Fields(read("/proc/loadavg")); len(fields) >= 3 {
		m.Load = strings.Join(fields[:3], " ")
	}
	return m
}

func read(path string) string {
	raw, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	return string(raw)
}

// field returns the value of the first line "name : value" of a file.
func field(path, name string) string {
	for line := range strings.Lines(read(path)) {
		if key, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
