package raft

import (
	"bytes"
	"crypto/md5" //nolint:gosec // the checksum of Dragonboat's flag file, not a security measure
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lni/dragonboat/v4/raftpb"

	"chronik/wal/vfs"
)

// flagFile is Dragonboat's description of its data directory:
//
//	| md5 of the rest, last 8 bytes | raftpb.RaftDataStatus |
const flagFile = "dragonboat.ds"

// adoptHostname makes a data directory usable under this machine's present
// host name. Dragonboat records the host name and puts its files below a
// directory of that name, which would tie the data to one container. The
// directory is renamed first, so that a crash in between is repaired by the
// next start.
func adoptHostname(fsys vfs.FS, dir string) error {
	host, err := os.Hostname()
	if err != nil {
		return fmt.Errorf("host name: %w", err)
	}
	path := filepath.Join(dir, flagFile)
	raw, err := vfs.ReadFile(fsys, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if len(raw) < 8 {
		return fmt.Errorf("%s: file of %d bytes is too short", path, len(raw))
	}
	if sum := md5.Sum(raw[8:]); !bytes.Equal(sum[8:], raw[:8]) { //nolint:gosec // see import
		return fmt.Errorf("%s: checksum mismatch", path)
	}
	var status raftpb.RaftDataStatus
	if err := status.Unmarshal(raw[8:]); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if status.Hostname == host {
		return nil
	}
	if err := renameHostDir(fsys, dir, status.Hostname, host); err != nil {
		return err
	}
	status.Hostname = host
	return writeFlagFile(fsys, path, &status)
}

func renameHostDir(fsys vfs.FS, dir, from, to string) error {
	old := filepath.Join(dir, from)
	if _, err := fsys.Stat(old); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := fsys.Rename(old, filepath.Join(dir, to)); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

func writeFlagFile(fsys vfs.FS, path string, status *raftpb.RaftDataStatus) error {
	body, err := status.Marshal()
	if err != nil {
		return err
	}
	sum := md5.Sum(body) //nolint:gosec // see import
	return vfs.ReplaceFile(fsys, path, append(sum[8:], body...))
}
