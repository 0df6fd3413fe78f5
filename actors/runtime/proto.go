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

// start registers the actor with protoactor, as a child of parent if there is one.
func (l *library) start(r *Ref, parent actor.Context) error {
	c := (*cell)(r)
	props := actor.PropsFromProducer(
		func() actor.Actor { return c },
		actor.WithMailbox(func() actor.Mailbox { return &c.box }),
		actor.WithDispatcher(r.sys.disp),
		actor.WithSupervisor(strategy{}),
	)
	r.life.id = l.ids.Add(1)
	var spawner actor.SpawnerContext = l.root
	if parent != nil {
		spawner = parent
	}
	_, err := spawner.SpawnNamed(props, strconv.FormatUint(r.life.id, 36))
	return err
}

// forget lets go of an actor that is not stopped, also of one that has had no turn yet.
func (l *library) forget(r *Ref) {
	sys := l.root.ActorSystem()
	pid := sys.NewLocalPID(strconv.FormatUint(r.life.id, 36))
	if p := r.life.ctx.proto; p != nil {
		pid = p.Self() // a child's name begins with its parent's
	}
	sys.ProcessRegistry.Remove(pid)
}
