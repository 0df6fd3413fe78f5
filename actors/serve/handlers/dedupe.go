package handlers

import "slices"

// dedupe removes repeated items in place and keeps the order. Kafka also responds once per item. A
// description can be a thousand times as long as its name.
func dedupe[T any, K comparable](named []T, key func(*T) K) []T {
	if len(named) < 2 {
		return named
	}
	seen := make(map[K]struct{}, len(named))
	out := named[:0]
	for i := range named {
		k := key(&named[i])
		if _, again := seen[k]; !again {
			seen[k] = struct{}{}
			out = append(out, named[i])
		}
	}
	return out
}

// itself is the key function for items that are their own key.
func itself[T comparable](t *T) T { return *t }

// countByKey counts how often a request names each item, to reject duplicate changes as Kafka does.
func countByKey[T any, K comparable](named []T, key func(*T) K) map[K]int {
	times := make(map[K]int, len(named))
	for i := range named {
		times[key(&named[i])]++
	}
	return times
}

// partitionsOf returns the requested partitions by topic. Each list is sorted and not nil.
func partitionsOf[T any](named []T, of func(*T) (topic string, partitions []int32)) map[string][]int32 {
	out := make(map[string][]int32, len(named))
	for i := range named {
		topic, partitions := of(&named[i])
		if out[topic] == nil {
			out[topic] = []int32{}
		}
		out[topic] = append(out[topic], partitions...)
	}
	for _, partitions := range out {
		slices.Sort(partitions)
	}
	return out
}
