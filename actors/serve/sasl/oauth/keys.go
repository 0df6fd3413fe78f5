package oauth

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/rs/zerolog"
)

// ErrUnavailable means that a token could not be checked because the issuer's keys cannot be
// loaded. The token may be valid, so the client must be told to retry.
var ErrUnavailable = errors.New("the token issuer's keys are unavailable")

// waitersMax bounds the authentications that wait for keys, each of which holds its token.
const waitersMax = 256

// keyCache holds the issuer's keys. It loads them on demand, so an idle node sends no request.
type keyCache struct {
	source source
	// refresh is the age at which keys are stale, pause the least time between the starts of two
	// loads, and timeout the longest duration of one.
	refresh, pause, timeout time.Duration
	log                     zerolog.Logger

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex
	keys    []jose.JSONWebKey
	loaded  time.Time     // start of the last successful load
	tried   time.Time     // start of the last load
	err     error         // of the last completed load
	pending chan struct{} // closed when the scheduled or running load completes; nil without one
	waiters int
}

// current returns the keys, after reloading them if they are stale. A failed load keeps the old
// keys, and callers do not wait for further attempts until one has succeeded.
func (c *keyCache) current(ctx context.Context) []jose.JSONWebKey {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.loaded.IsZero() && time.Since(c.loaded) >= max(c.refresh, c.pause) {
		if c.err != nil {
			c.schedule()
		} else {
			c.await(ctx) //nolint:errcheck // the old keys stay in use
		}
	}
	return c.keys
}

// since returns keys that were loaded at or after the given time. It waits for the next permitted
// load: a token with an invented key id, which uses up a load, must not cause the rejection of one
// that is signed with a new key. It returns earlier keys if they suffice, as those of a load that
// was already in flight may.
func (c *keyCache) since(ctx context.Context, at time.Time, suffice func([]jose.JSONWebKey) bool) ([]jose.JSONWebKey, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.loaded.Before(at) && !suffice(c.keys) {
		if c.err != nil && time.Since(c.tried) < c.pause {
			return nil, fmt.Errorf("%w: %w", ErrUnavailable, c.err)
		}
		if err := c.await(ctx); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
	}
	return c.keys, nil
}

// await waits for the next load to complete and returns its error. The caller holds mu, which is
// released in between.
func (c *keyCache) await(ctx context.Context) error {
	if c.waiters >= waitersMax {
		return errors.New("too many clients are waiting for them")
	}
	if err := c.ctx.Err(); err != nil {
		return err
	}
	done := c.schedule()
	c.waiters++
	c.mu.Unlock()
	select {
	case <-done:
	case <-ctx.Done():
	}
	c.mu.Lock()
	c.waiters--
	return errors.Join(ctx.Err(), c.err)
}

// schedule starts a load as soon as the pause allows, unless one is pending. The caller holds mu.
func (c *keyCache) schedule() <-chan struct{} {
	if c.pending != nil || c.ctx.Err() != nil {
		return c.pending
	}
	done, wait := make(chan struct{}), time.Until(c.tried.Add(c.pause))
	c.pending = done
	c.wg.Go(func() {
		select {
		case <-time.After(wait):
			c.load() //nolint:errcheck // stored in c.err
		case <-c.ctx.Done():
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.pending = nil
		close(done)
	})
	return done
}

// load replaces the keys with those of the source.
func (c *keyCache) load() error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(c.ctx, c.timeout)
	defer cancel()
	var keys []jose.JSONWebKey
	raw, err := c.source(ctx)
	if err == nil {
		keys, err = parseKeys(raw)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.ctx.Err() != nil:
	case err != nil && (c.err == nil || c.err.Error() != err.Error()):
		c.log.Warn().Err(err).Int("cached_keys", len(c.keys)).Msg("cannot load the OAuth JWKS; only cached keys verify tokens")
	case err == nil && len(keys) == 0 && (len(c.keys) > 0 || c.loaded.IsZero()):
		c.log.Warn().Msg("the OAuth JWKS has no usable signature key; all tokens are rejected")
	case err == nil && (c.err != nil || len(keys) != len(c.keys)):
		c.log.Info().Int("keys", len(keys)).Msg("OAuth JWKS loaded")
	}
	c.tried, c.err = began, err
	if err == nil {
		c.keys, c.loaded = keys, began
	}
	return err
}

// close cancels a pending load and waits for it.
func (c *keyCache) close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.wg.Wait()
}
