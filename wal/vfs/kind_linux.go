package vfs

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// kind describes the known behavior of a file system. An unlisted one gets ordinary writes followed
// by fdatasync, and immediate file removal. That includes network and user-space file systems (NFS,
// SMB, 9p, FUSE). They may silently ignore RWF_DSYNC, sync only what one descriptor has written,
// and rename a removed file that is still open, so that its directory cannot be removed.
type kind struct {
	name        string
	local       bool // all descriptors of a file are coherent, including O_DIRECT ones
	dsync       bool // RWF_DSYNC makes a write as durable as fdatasync does
	copyOnWrite bool // see [DiskUsage]
}

// zfsMagic is missing in package unix.
const zfsMagic = 0x2fc12fc1

var kinds = map[int64]kind{
	unix.EXT4_SUPER_MAGIC:  {name: "ext4", local: true, dsync: true}, // ext2 and ext3, too
	unix.XFS_SUPER_MAGIC:   {name: "xfs", local: true, dsync: true},
	unix.F2FS_SUPER_MAGIC:  {name: "f2fs", local: true, dsync: true},
	unix.TMPFS_MAGIC:       {name: "tmpfs", local: true, dsync: true},
	unix.BTRFS_SUPER_MAGIC: {name: "btrfs", local: true, dsync: true, copyOnWrite: true},
	zfsMagic:               {name: "zfs", local: true, copyOnWrite: true},
	// The underlying file system may be of any kind.
	unix.OVERLAYFS_SUPER_MAGIC: {name: "overlay", local: true},
}

func kindOf(st *unix.Statfs_t) kind {
	magic := int64(uint32(st.Type)) // the field's type differs between architectures
	if k, ok := kinds[magic]; ok {
		return k
	}
	return kind{name: fmt.Sprintf("%#x", magic)}
}

// kindOfFile returns the kind of the file system that holds an open file.
func kindOfFile(fd int) kind {
	var st unix.Statfs_t
	if err := unix.Fstatfs(fd, &st); err != nil {
		return kind{}
	}
	return kindOf(&st)
}
