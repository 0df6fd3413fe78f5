package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"chronik/internal/machine"
)

const (
	manyTopics   = 10_000
	warmTopics   = 50  // before the first ones that count
	countedFirst = 300 // topics around the hundredth and behind the last one
	countedLast  = 300
)

// manyTopicsNode measures whether creating a topic costs more when many exist, as it would if every
// metadata change scanned all partitions.
func (m *measurement) manyTopicsNode(ctx context.Context) (err error) {
	c, err := m.start(ctx, 1)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	made := 0
	// one by one: a request that makes many topics shares what a change costs.
	create := func(topics, atOnce int) (each time.Duration, err error) {
		before := machine.CPU(c.Pids())
		for end := made + topics; made < end; {
			var names []string
			for range min(atOnce, end-made) {
				names = append(names, fmt.Sprintf("topic-%d", made))
				made++
			}
			all, err := c.admin.CreateTopics(ctx, 1, 1, nil, names...)
			if err == nil {
				err = all.Error()
			}
			if err != nil {
				return 0, err
			}
		}
		return (machine.CPU(c.Pids()) - before) / time.Duration(topics), nil
	}
	if _, err := create(warmTopics, 1); err != nil {
		return err
	}
	few, err := create(countedFirst, 1)
	if err != nil {
		return err
	}
	if _, err := create(manyTopics-made-countedLast, 500); err != nil {
		return err
	}
	if err := c.settle(ctx); err != nil {
		return err
	}
	many, err := create(countedLast, 1)
	if err != nil {
		return err
	}
	m.note(topicCost, many.Seconds()/few.Seconds())
	return nil
}
