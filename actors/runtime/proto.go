package runtime

import (
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
)

// library is the process's only protoactor system. Creating one costs about 3 MB and a test may
// create thousands of Systems, so they share it. It keeps nothing after an actor has stopped: names
// are resolved by the System, and the IDs below only need to be unique.
type library struct {
	root *actor.RootContext // with our strategy as guardian
	ids  atomic.Uint64      // last id given
}

// proto returns the library, created at first use.
var proto = sync.OnceValue(func() *library {
	sys := actor.NewActorSystem(
		// The runtime logs failures, restarts and give-ups itself, with the actor's name.
		actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }),
	)
	return &library{root: sys.Root.Copy().WithGuardian(strategy{})}
})

// start registers the actor with protoactor.
func (l *library) start(r *Ref) error {
	c := (*cell)(r)
	props := actor.PropsFromProducer(
		func() actor.Actor { return c },
		actor.WithMailbox(func() actor.Mailbox { return &c.box }),
		actor.WithDispatcher(r.sys.disp),
	)
	r.life.id = l.ids.Add(1)
	_, err := l.root.SpawnNamed(props, strconv.FormatUint(r.life.id, 36))
	return err
}

// forget unregisters an actor that was not stopped, even one that has not run yet.
func (l *library) forget(r *Ref) {
	sys := l.root.ActorSystem()
	sys.ProcessRegistry.Remove(sys.NewLocalPID(strconv.FormatUint(r.life.id, 36)))
}
