package broker

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// machineMemory returns the memory in bytes that this process may use: the
// machine's, or less if a control group limits it, as in a container.
func machineMemory() int64 {
	total := int64(4 << 30)
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err == nil {
		total = int64(info.Totalram) * int64(info.Unit)
	}
	return min(total, cgroupLimit(os.DirFS("/"), total))
}

// maxOpenFiles returns the process's open file limit. Go raises the soft limit to the hard limit at
// startup.
func maxOpenFiles() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 1024
	}
	return int(min(limit.Cur, 1<<20))
}

// cgroupLimit returns the lowest memory limit of the process's control groups
// and their parents, of cgroup v2 and v1, or none if there is none.
// Source: Linux Documentation/admin-guide/cgroup-v2.rst and cgroup-v1/memory.rst.
func cgroupLimit(root fs.FS, none int64) int64 {
	raw, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return none
	}
	limit := none
	for line := range strings.Lines(string(raw)) {
		// hierarchy-ID:controllers:path; v2 has the id 0 and no controllers.
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) != 3 {
			continue
		}
		var (
			mount string
			files []string
		)
		switch {
		case parts[0] == "0" && parts[1] == "":
			// Above memory.max the kernel kills the process; above memory.high it throttles it.
			mount, files = "sys/fs/cgroup", []string{"memory.max", "memory.high"}
		case slices.Contains(strings.Split(parts[1], ","), "memory"):
			mount, files = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
		default:
			continue
		}
		// In a container the path may be that of the host, which is not
		// visible here; the mount is then the group itself.
		for dir := path.Clean("/" + parts[2]); ; dir = path.Dir(dir) {
			for _, file := range files {
				limit = min(limit, readLimit(root, path.Join(mount, dir, file), none))
			}
			if dir == "/" {
				break
			}
		}
	}
	return limit
}

// readLimit returns the limit in a file, or none if the file is missing or holds no positive
// number, such as "max".
func readLimit(root fs.FS, name string, none int64) int64 {
	raw, err := fs.ReadFile(root, name)
	if err != nil {
		return none
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(raw)), 10, 64)
	if err != nil || n <= 0 {
		return none
	}
	return n
}
