package discovery

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"time"

	"chronik/cluster/gossip"
	"chronik/wal/vfs"
)

// The peers file, all numbers big endian:
//
//	+----------------+--------+-----------+----------------+--------------------+
//	| magic "CPRS" 4 | format | 0 0 0   3 | body length  4 | CRC-32C of all  4  |
//	|                | 1    1 |           |                | but these 4 bytes  |
//	+----------------+--------+-----------+----------------+--------------------+
//	| body: one entry after the other                                           |
//	+---------------------------------------------------------------------------+
//
//	entry: facts length 2 | facts (gossip.Node.Encode) | address length 2 |
//	       gossip address | last seen, Unix milliseconds 8
//
// It is replaced as a whole: written beside, synced, renamed, directory synced.
// It is only a help to find others; whatever is wrong with it is a warning.
const (
	peersFormat = 1
	peersHeader = 16
	entryFixed  = 2 + 2 + 8
	addrMax     = 512
	bodyMax     = peersMax * (entryFixed + gossip.MaxNodeBytes + addrMax)
)

var (
	peersMagic = [4]byte{'C', 'P', 'R', 'S'}
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errDamaged = errors.New("corrupt peers file")
)

// encodePeers skips what cannot be encoded: a peer with odd addresses is not
// worth remembering.
func encodePeers(entries []Entry) []byte {
	b := make([]byte, peersHeader, peersHeader+len(entries)*128)
	for i := range entries {
		e := &entries[i]
		facts, err := e.Encode()
		if err != nil || len(e.GossipAddr) > addrMax {
			continue
		}
		b = binary.BigEndian.AppendUint16(b, uint16(len(facts)))
		b = append(b, facts...)
		b = binary.BigEndian.AppendUint16(b, uint16(len(e.GossipAddr)))
		b = append(b, e.GossipAddr...)
		b = binary.BigEndian.AppendUint64(b, uint64(e.LastSeen.UnixMilli()))
	}
	copy(b, peersMagic[:])
	b[4] = peersFormat
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-peersHeader))
	binary.BigEndian.PutUint32(b[12:], peersCRC(b))
	return b
}

func peersCRC(b []byte) uint32 {
	return crc32.Update(crc32.Checksum(b[:12], castagnoli), castagnoli, b[peersHeader:])
}

// decodePeers returns the peers as Remembered.
func decodePeers(b []byte) ([]Entry, error) {
	switch {
	case len(b) < peersHeader || [4]byte(b) != peersMagic:
		return nil, fmt.Errorf("%w: no header", errDamaged)
	case b[4] != peersFormat:
		return nil, fmt.Errorf("%w: unknown format %d", errDamaged, b[4])
	case int(binary.BigEndian.Uint32(b[8:])) != len(b)-peersHeader:
		return nil, fmt.Errorf("%w: wrong length", errDamaged)
	case binary.BigEndian.Uint32(b[12:]) != peersCRC(b):
		return nil, fmt.Errorf("%w: checksum mismatch", errDamaged)
	}
	var out []Entry
	for b = b[peersHeader:]; len(b) > 0; {
		facts, rest, ok := field(b)
		addr, rest, ok2 := field(rest)
		if !ok || !ok2 || len(rest) < 8 || len(out) == peersMax {
			return nil, fmt.Errorf("%w: entry %d", errDamaged, len(out))
		}
		n, err := gossip.DecodeNode(facts)
		if err != nil {
			return nil, fmt.Errorf("%w: entry %d: %w", errDamaged, len(out), err)
		}
		seen := time.UnixMilli(int64(binary.BigEndian.Uint64(rest)))
		out = append(out, Entry{Node: n, GossipAddr: string(addr), State: Remembered, LastSeen: seen})
		b = rest[8:]
	}
	return out, nil
}

// field reads a length of two bytes and that many bytes.
func field(b []byte) (value, rest []byte, ok bool) {
	if len(b) < 2 {
		return nil, nil, false
	}
	n := int(binary.BigEndian.Uint16(b))
	if b = b[2:]; len(b) < n {
		return nil, nil, false
	}
	return b[:n], b[n:], true
}

// loadPeers returns nothing for a missing file.
func loadPeers(fsys vfs.FS, path string) ([]Entry, error) {
	f, err := fsys.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > peersHeader+bodyMax {
		return nil, fmt.Errorf("%w: %d bytes", errDamaged, size)
	}
	b := make([]byte, size)
	if _, err := f.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return decodePeers(b)
}

// savePeers replaces the file durably; after an error the old one is still whole.
func savePeers(fsys vfs.FS, path string, entries []Entry) error {
	return vfs.ReplaceFile(fsys, path, encodePeers(entries))
}
