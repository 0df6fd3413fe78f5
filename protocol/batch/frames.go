package batch

import "encoding/binary"

// checkFrame rejects compression framing that our codecs accept but Kafka's consumers cannot read,
// as Kafka's broker does. Such a batch would block those consumers permanently. Batches that are
// already stored remain readable here.
func checkFrame(src []byte, codec Codec) error {
	reason := ""
	switch codec {
	case LZ4:
		reason = unreadableLZ4(src)
	case Snappy:
		if isXerial(src) && int32(binary.BigEndian.Uint32(src[len(xerialMagic):])) < 1 {
			reason = "snappy-java framing of an unknown version"
		}
	default: // the other codecs have only one framing
	}
	if reason != "" {
		return invalid(reason)
	}
	return nil
}

// lz4Magic begins the one kind of LZ4 frame that Kafka knows, little-endian.
const lz4Magic = 0x184D2204

// unreadableLZ4 says what Kafka's clients do not support of an LZ4 frame (KIP-57), "" if
// they support all of it. Behind the magic there are two bytes of flags:
//
//	  7   6     5             4          3      2          1    0
//	+---------+-------------+----------+------+----------+----+---------+
//	| version | independent | checksum | size | checksum | 0  | dict id |
//	| 01      | blocks      | of block |      | of all   |    |         |
//	+---------+-------------+----------+------+----------+----+---------+
//	| 0 | largest block, 4 to 7        | 0                              |
//	+---+------------------------------+--------------------------------+
func unreadableLZ4(src []byte) string {
	if len(src) < 6 || binary.LittleEndian.Uint32(src) != lz4Magic {
		return "not an LZ4 frame with the magic number 0x184D2204"
	}
	switch flags, blocks := src[4], src[5]; {
	case flags>>6 != 1 || flags&3 != 0 || blocks&0x8F != 0:
		return "LZ4 frame with an unsupported version, a dictionary or reserved bits"
	case flags&0x20 == 0:
		return "LZ4 frame with linked blocks, which Kafka's clients do not support"
	case blocks>>4 < 4:
		return "LZ4 frame with an unknown block size"
	}
	return ""
}
