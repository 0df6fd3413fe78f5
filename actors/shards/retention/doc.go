// Package retention removes old records: [Actor] implements cleanup.policy=delete and [Cleaner]
// implements cleanup.policy=compact.
//
// Retention advances the replicated log start offset: the leader evaluates the topic's
// configuration and proposes the result (R5). Compaction rewrites local files without changing
// replicated state, so every replica compacts independently.
package retention
