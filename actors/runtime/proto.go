package runtime

import (
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
)

// library is the one protoactor system of the process. Creating one costs about
// 3 MB, so that Systems, of which a test may make thousands, share it. Nothing
// of ours is kept in it beyond the life of an actor: names are looked up in the
// System, and the ids below only have to differ.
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

// forget lets go of an actor that is not stopped, also of one that has had no turn yet.
func (l *library) forget(r *Ref) {
	sys := l.root.ActorSystem()
	sys.ProcessRegistry.Remove(sys.NewLocalPID(strconv.FormatUint(r.life.id, 36)))
}
