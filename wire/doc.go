// Package wire encodes and decodes the packets that peers send: frames, handshakes and summaries. It does not use
// sockets. Every decoder accepts untrusted input, enforces limits, and reports a failure with a Reason.
//
// Every packet consists of a 16-byte header, a body, and a CRC32C (Castagnoli) of both. Integers are little-endian:
//
//	magic "STRL" | version u8 | kind u8 | zero u16 | body length u64 | body | crc u32
//
// The header, the first two fields of a hello, and a refusal have the same encoding in every version, so that agents of
// different versions can report the mismatch.
package wire

// Version is the protocol version that this package implements.
const Version = 3

// Limits of a packet. Both the encoder and the decoder enforce them.
const (
	MaxName      = 64      // bytes in the name of a peer or a run
	MaxText      = 512     // bytes in a human-readable text
	MaxTensors   = 4096    // tensors in a signature
	MaxDims      = 8       // dimensions of a tensor
	MaxAddresses = 16      // addresses in an announcement
	MaxAddress   = 256     // bytes in an address
	MaxAges      = 16      // neighbours in a summary
	MaxSummary   = 300     // bytes of an encoded summary
	MaxSealed    = 6 << 10 // bytes of a signed Member; enough for the longest name and addresses
	MaxControl   = 8 << 10 // bytes of any packet without parameters, except a hello
	MaxHello     = 512 << 10
)

const (
	headerSize   = 16
	checksumSize = 4
	chunkSize    = 64 << 10 // bytes handled at a time, whatever the packet's length
)
