// Command level4 creates a data directory at feature level 4, so that kafka-features has a level to raise.
package main

import (
	"context"
	"log"
	"os"

	"chronik"
	"chronik/actors/broker"
)

func main() {
	node, err := chronik.Start(context.Background(), chronik.Dir(os.Args[1]), chronik.Addr("127.0.0.1:0"),
		chronik.Config(func(cfg *broker.Config) { cfg.MaxLevel = 4 }))
	if err == nil {
		err = node.Close()
	}
	if err != nil {
		log.Fatal(err)
	}
}
