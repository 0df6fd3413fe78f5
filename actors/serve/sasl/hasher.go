package sasl

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

// errAmbiguous is logged for a password that matches one of two credentials of unknown order.
var errAmbiguous = errors.New("SCRAM-SHA-256 and SCRAM-SHA-512 have different passwords and the newer one is unknown; set both with 'chronik user passwd'")

// attempt is a plaintext password to verify.
type attempt struct {
	from           string // the client's host:port
	user, password string
	credentials    []*metafsm.Credential // all must match; empty for an unknown user
	image          *metafsm.Image
}

// hash verifies the password. A wrong one always costs the highest iteration count that the
// cluster uses for each mechanism, so the time reveals nothing about the user.
func (a *attempt) hash() error {
	matched := 0
	for _, c := range a.credentials {
		if keys := c.Keys(); keys.Matches(a.password) {
			matched++
		}
	}
	if matched > 0 && matched == len(a.credentials) {
		return nil
	}
	for m, iterations := range a.padding() {
		if iterations > 0 {
			keys := scram.Keys{Mechanism: m, Iterations: int(iterations), Salt: make([]byte, SaltBytes)}
			keys.Matches(a.password)
		}
	}
	if matched > 0 {
		return errAmbiguous
	}
	return scram.ErrProof
}

// padding returns how many iterations of each mechanism a failed attempt costs on top of those of
// its own credentials.
func (a *attempt) padding() map[scram.Mechanism]int32 {
	left := make(map[scram.Mechanism]int32)
	for _, c := range a.image.Credentials() {
		if !c.Superseded() && c.Iterations > left[c.Mechanism] {
			left[c.Mechanism] = c.Iterations
		}
	}
	for _, c := range a.credentials {
		left[c.Mechanism] -= c.Iterations
	}
	return left
}

// hasher verifies plaintext passwords, which takes milliseconds of CPU time each. It uses at most
// half of the CPUs, shares them fairly among clients, and caches results.
type hasher struct {
	workers   int
	scheduler *scheduler
	key       [32]byte

	mu sync.Mutex
	// right and wrong are separate, so that wrong passwords never evict correct ones.
	right, wrong map[[32]byte]error
}

// cachedMax bounds each of the caches. A full one is cleared.
const cachedMax = 10_000

func newHasher() *hasher {
	workers := max(1, runtime.GOMAXPROCS(0)/2)
	h := &hasher{workers: workers, scheduler: &scheduler{free: workers}, right: make(map[[32]byte]error), wrong: make(map[[32]byte]error)}
	rand.Read(h.key[:])
	return h
}

// verify returns nil if the password is correct. spent is the time for which the attempt
// occupied the hasher's whole capacity.
func (h *hasher) verify(ctx context.Context, a *attempt) (spent time.Duration, err error) {
	key := h.cacheKey(a)
	if known, err := h.cached(key); known {
		return 0, err
	}
	turn, err := h.scheduler.acquire(ctx, sourceOf(a.from), a.user)
	if err != nil {
		return 0, err
	}
	defer h.scheduler.release(turn)
	if known, err := h.cached(key); known { // another client sent the same password meanwhile
		return 0, err
	}
	began := time.Now()
	err = a.hash()
	spent = time.Since(began) / time.Duration(h.workers)

	h.mu.Lock()
	defer h.mu.Unlock()
	cache := h.wrong
	if err == nil {
		cache = h.right
	}
	if len(cache) >= cachedMax {
		clear(cache)
	}
	cache[key] = err
	return spent, err
}

// cacheKey covers the credentials, so a result never outlives a password change or a deletion.
func (h *hasher) cacheKey(a *attempt) [32]byte {
	mac := hmac.New(sha256.New, h.key[:])
	fmt.Fprintf(mac, "%q%q", a.user, a.password)
	for _, c := range a.credentials {
		fmt.Fprintf(mac, "%d%q%q", c.Iterations, string(c.Salt), string(c.StoredKey))
	}
	return [32]byte(mac.Sum(nil))
}

func (h *hasher) cached(key [32]byte) (known bool, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, known = h.right[key]; !known {
		err, known = h.wrong[key]
	}
	return known, err
}
