package main

import (
	"encoding/binary"
	"slices"

	. "github.com/mmcloughlin/avo/build"
	. "github.com/mmcloughlin/avo/operand"
	. "github.com/mmcloughlin/avo/reg"
)

const (
	blockVectors = 16 // of float32 values; see LevelBlock in package vec
	blockBytes   = blockVectors * vectorBytes
	headBytes    = 2
)

// blocks is a loop over a positive number of blocks, each of which has a head and a body in the frame.
type blocks struct {
	x, head, body Mem
	last          Register // the address of the last block's values
	bodyBytes     int
}

// overBlocks begins a kernel.
func overBlocks(name string, bodyBytes int) blocks {
	TEXT(name, NOSPLIT, "func(x []float32, frame []byte)")
	x, frame, last := slice("x"), slice("frame"), Load(Param("x").Len(), GP64())
	LEAQ(x.Idx(last, 4).Offset(-blockBytes), last)
	return blocks{x, frame, frame.Offset(headBytes), last, bodyBytes}
}

// run emits the loop, and ends the kernel.
func (b blocks) run(body func()) {
	Label("block")
	body()
	ADDQ(U32(blockBytes), b.x.Base)
	ADDQ(U32(headBytes+b.bodyBytes), b.head.Base)
	CMPQ(b.x.Base, b.last)
	JLS(LabelRef("block"))
	leave()
}

// put writes vector j of the block: the sum of v and either the present values or zeros.
func (b blocks) put(v Register, j int, adds bool, zeros Register) {
	if adds {
		zeros = read(b.x, j)
	}
	store(op(VADDPS, v, zeros), b.x, j)
}

// constant returns a vector in memory that repeats a pattern.
func constant[T uint8 | uint16 | uint32](name string, pattern ...T) Mem {
	data, err := binary.Append(nil, binary.LittleEndian, pattern)
	if err != nil {
		panic(err)
	}
	data = slices.Repeat(data, vectorBytes/len(data))
	vector := GLOBL(name, RODATA|NOPTR)
	for i := 0; i < vectorBytes; i += 8 {
		DATA(i, U64(binary.LittleEndian.Uint64(data[i:])))
	}
	return vector
}

// unpackOrder is the inverse of packOrder: it arranges bytes so that unpacking them twice gives four ordered vectors.
var unpackOrder = []uint32{0, 2, 4, 6, 1, 3, 5, 7}

// interleave returns the words that consist of a low and a high byte.
func interleave(low, high Register) [2]Register {
	return [2]Register{op(VPUNPCKLBW, high, low), op(VPUNPCKHBW, high, low)}
}

// widen converts bfloat16 to float32.
func widen(words, zeros Register) [2]Register {
	return [2]Register{op(VPUNPCKLWD, words, zeros), op(VPUNPCKHWD, words, zeros)}
}
