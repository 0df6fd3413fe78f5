// Package engine backs up and restores a cluster through the Kafka protocol.
//
// [Backup] copies topics, group offsets, users and ACLs to a directory, whose format package archive
// defines. [List] and [Check] inspect that directory. [PlanRestore] selects a backup, and [Restore]
// writes it to a cluster.
package engine
