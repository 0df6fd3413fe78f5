package login

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"

	"chronik/actors/serve/conn"
	"chronik/protocol/scram"
)

// plain checks a user and password: authorization id, user and password, with zeros between.
func (g *Gate) plain(r *conn.Request, token []byte) (identity, error) {
	parts := bytes.Split(token, []byte{0})
	if len(parts) != 3 || len(parts[1]) == 0 || len(parts[2]) == 0 {
		return identity{}, errors.New("malformed PLAIN message")
	}
	user, password := string(parts[1]), string(parts[2])
	if as := string(parts[0]); as != "" && as != user {
		return identity{}, errors.New("a client may act for its own user only")
	}
	if err := g.Check(r.Conn.Context(), user, password); err != nil {
		return identity{}, fmt.Errorf("user %q: %w", user, err)
	}
	return g.passwordIdentity(user, Plain), nil
}

// Check returns nil if a user has this password. It takes as long for one that does not exist.
func (g *Gate) Check(ctx context.Context, user, password string) error {
	keys := append(g.keysOf(user, Plain), g.decoyOf(user, scram.SHA256))
	right, err := g.hasher.matches(ctx, &keys[0], password)
	if err == nil && !right {
		err = scram.ErrProof
	}
	return err
}

// hasher compares passwords with their keys, which takes milliseconds of a processor. One is
// compared at a time, so that most of the node's processors stay with who is in, and what was
// found out is remembered: who comes again with the same password costs nothing.
type hasher struct {
	turn chan struct{}
	key  [32]byte

	mu sync.Mutex
	// right and wrong passwords, by a code of them and of the keys: a changed password is
	// another one. Many wrong ones do not push right ones out.
	right, wrong map[[32]byte]struct{}
}

// rememberedMax bounds each of the memories, which begin anew then.
const rememberedMax = 10_000

func newHasher() *hasher {
	h := &hasher{turn: make(chan struct{}, 1), right: make(map[[32]byte]struct{}), wrong: make(map[[32]byte]struct{})}
	rand.Read(h.key[:])
	return h
}

func (h *hasher) matches(ctx context.Context, keys *scram.Keys, password string) (bool, error) {
	mac := hmac.New(sha256.New, h.key[:])
	mac.Write(keys.Salt)
	mac.Write(keys.StoredKey)
	mac.Write([]byte(password))
	code := [32]byte(mac.Sum(nil))
	if right, known := h.recall(code); known {
		return right, nil
	}
	select {
	case h.turn <- struct{}{}:
		defer func() { <-h.turn }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	if right, known := h.recall(code); known { // others came with the same
		return right, nil
	}
	right := keys.Matches(password)
	h.mu.Lock()
	defer h.mu.Unlock()
	memory := h.wrong
	if right {
		memory = h.right
	}
	if len(memory) >= rememberedMax {
		clear(memory)
	}
	memory[code] = struct{}{}
	return right, nil
}

func (h *hasher) recall(code [32]byte) (right, known bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, right = h.right[code]
	_, wrong := h.wrong[code]
	return right, right || wrong
}
