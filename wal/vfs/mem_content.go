package vfs

import (
	"io"
	"maps"
)

const (
	pageBytes   = 4096
	sectorBytes = 512 // what a disk writes whole or not at all
)

// pages is the content of a file: a sparse array of copy-on-write pages, so
// that clones, and the durable beside the current content of one file, share
// what is equal. A page whose owner is not the content's token is shared and
// is copied before it is changed.
type pages struct {
	size  int64
	token *pageToken
	table map[int64]*page
}

// pageToken is an identity; it has a size, because pointers to distinct
// zero-size values may be equal.
type pageToken struct{ _ byte }

type page struct {
	owner *pageToken
	data  [pageBytes]byte
}

// zeroPage stands for preallocated blocks that were never written.
var zeroPage = &page{}

func newPages() *pages {
	return &pages{token: &pageToken{}, table: make(map[int64]*page)}
}

// clone returns a copy in O(pages); from then on both copy what they change.
func (p *pages) clone() *pages {
	c := &pages{size: p.size, token: &pageToken{}, table: maps.Clone(p.table)}
	p.token = &pageToken{}
	return c
}

// readAt copies what lies at off into b, with the contract of io.ReaderAt.
func (p *pages) readAt(b []byte, off int64) (int, error) {
	if off >= p.size {
		if len(b) == 0 {
			return 0, nil
		}
		return 0, io.EOF
	}
	n := int(min(int64(len(b)), p.size-off))
	for done := 0; done < n; {
		i, from := (off+int64(done))/pageBytes, (off+int64(done))%pageBytes
		dst := b[done:min(n, done+int(pageBytes-from))]
		if pg := p.table[i]; pg != nil {
			copy(dst, pg.data[from:])
		} else {
			clear(dst)
		}
		done += len(dst)
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// missing counts the pages that a write of n bytes at off would add.
func (p *pages) missing(off, n int64) int64 {
	if n <= 0 {
		return 0
	}
	count := int64(0)
	for i := off / pageBytes; i <= (off+n-1)/pageBytes; i++ {
		if p.table[i] == nil {
			count++
		}
	}
	return count
}

// writeAt stores b at off and extends the size if needed.
func (p *pages) writeAt(b []byte, off int64) {
	for done := 0; done < len(b); {
		i, from := (off+int64(done))/pageBytes, (off+int64(done))%pageBytes
		n := copy(p.writable(i).data[from:], b[done:])
		done += n
	}
	p.size = max(p.size, off+int64(len(b)))
}

func (p *pages) writable(i int64) *page {
	pg := p.table[i]
	switch {
	case pg == nil:
		pg = &page{owner: p.token}
	case pg.owner != p.token:
		pg = &page{owner: p.token, data: pg.data}
	}
	p.table[i] = pg
	return pg
}

// truncate sets the size. Cut bytes read as zeros if the file grows again.
func (p *pages) truncate(size int64) {
	if size < p.size {
		for i := range p.table {
			if i*pageBytes >= size {
				delete(p.table, i)
			}
		}
		if from := size % pageBytes; from != 0 && p.table[size/pageBytes] != nil {
			clear(p.writable(size / pageBytes).data[from:])
		}
	}
	p.size = size
}

// preallocate reserves the pages below size and extends the file to it.
func (p *pages) preallocate(size int64) {
	for i := int64(0); i*pageBytes < size; i++ {
		if p.table[i] == nil {
			p.table[i] = zeroPage
		}
	}
	p.size = max(p.size, size)
}
