package machine

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// clockTick is the unit of times in /proc, USER_HZ.
const clockTick = 10 * time.Millisecond

// CPU returns the user and system time of processes, 0 for those that are gone.
func CPU(pids []int) time.Duration {
	sum := time.Duration(0)
	for _, pid := range pids {
		sum += cpu(pid)
	}
	return sum
}

func cpu(pid int) time.Duration {
	// The command name, in parentheses, may contain spaces.
	_, rest, ok := strings.Cut(read(fmt.Sprintf("/proc/%d/stat", pid)), ") ")
	fields := strings.Fields(rest)
	const user, system = 11, 12 // field indexes after the name
	if !ok || len(fields) <= system {
		return 0
	}
	ticks := int64(0)
	for _, f := range []string{fields[user], fields[system]} {
		n, err := strconv.ParseInt(f, 10, 64)
		if err != nil {
			return 0
		}
		ticks += n
	}
	return time.Duration(ticks) * clockTick
}

// Written returns how many bytes processes have written to storage.
func Written(pids []int) (sum int64) {
	for _, pid := range pids {
		n, _ := strconv.ParseInt(field(fmt.Sprintf("/proc/%d/io", pid), "write_bytes"), 10, 64) // 0 for a process that is gone
		sum += n
	}
	return sum
}

// RSS returns the resident memory of processes in bytes.
func RSS(pids []int) int64 {
	sum := int64(0)
	for _, pid := range pids {
		fields := strings.Fields(read(fmt.Sprintf("/proc/%d/statm", pid)))
		if len(fields) < 2 {
			continue
		}
		if pages, err := strconv.ParseInt(fields[1], 10, 64); err == nil {
			sum += pages * int64(os.Getpagesize())
		}
	}
	return sum
}

// PeakRSS returns the peak resident memory of a process in bytes.
func PeakRSS(pid int) int64 {
	for line := range strings.Lines(read(fmt.Sprintf("/proc/%d/status", pid))) {
		if fields := strings.Fields(line); len(fields) == 3 && fields[0] == "VmHWM:" && fields[2] == "kB" {
			kib, _ := strconv.ParseInt(fields[1], 10, 64)
			return kib << 10
		}
	}
	return 0
}

// Listeners returns the IDs of the local processes that listen on the addresses, as far as this
// process has permission to see them.
func Listeners(addrs []string) []int {
	inodes := make(map[string]bool)
	for _, addr := range addrs {
		host, port, err := net.SplitHostPort(addr)
		if err != nil || !local(host) {
			continue
		}
		for _, inode := range listening(port) {
			inodes["socket:["+inode+"]"] = true
		}
	}
	if len(inodes) == 0 {
		return nil
	}
	var pids []int
	links, err := filepath.Glob("/proc/[0-9]*/fd/*")
	if err != nil {
		return nil
	}
	for _, link := range links {
		if to, err := os.Readlink(link); err != nil || !inodes[to] {
			continue
		}
		if pid, err := strconv.Atoi(strings.Split(link, "/")[2]); err == nil && !slices.Contains(pids, pid) {
			pids = append(pids, pid)
		}
	}
	slices.Sort(pids)
	return pids
}

// local reports whether host is this machine.
func local(host string) bool {
	ips, err := net.LookupIP(host)
	if err != nil {
		return false
	}
	own, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	for _, ip := range ips {
		if ip.IsLoopback() {
			return true
		}
		for _, a := range own {
			if n, ok := a.(*net.IPNet); ok && n.IP.Equal(ip) {
				return true
			}
		}
	}
	return false
}

// listening returns the inodes of sockets that listen at a port.
func listening(port string) []string {
	n, err := strconv.Atoi(port)
	if err != nil {
		return nil
	}
	const listen = "0A"
	suffix := fmt.Sprintf(":%04X", n)
	var inodes []string
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		for line := range strings.Lines(read(table)) {
			if f := strings.Fields(line); len(f) > 9 && f[3] == listen && strings.HasSuffix(f[1], suffix) {
				inodes = append(inodes, f[9])
			}
		}
	}
	return inodes
}
