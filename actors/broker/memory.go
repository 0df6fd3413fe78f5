package broker

import (
	"runtime"

	"chronik/actors/health/doctor"
)

// memoryOf compares a budget with the memory that the process may use. Only Linux reports that.
func memoryOf(budget int64) doctor.Memory {
	m := doctor.Memory{Budget: budget}
	if runtime.GOOS == "linux" {
		m.Limit = machineMemory()
	}
	return m
}

// MemoryWarning describes a memory budget above the limit of the machine or its control group. It
// returns "" if the budget fits. The node starts either way.
func (c *Config) MemoryWarning() string { return memoryOf(c.MemoryBytes).Exceeded() }

// memoryFacts is called only by the status monitor. It reads the limit again while it is too low,
// because the limit can be raised without a restart.
func (b *Broker) memoryFacts() doctor.Memory {
	if b.memory.Budget == 0 || b.memory.Exceeded() != "" {
		b.memory = memoryOf(b.cfg.MemoryBytes)
	}
	return b.memory
}
