package core

import "chronik/actors/control/membership"

func Fitness(n *Node) membership.Nodes { return fitness{n} }
