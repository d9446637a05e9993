package tensorboard

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// fileName is the event file of each run. TensorBoard reads the files that have "tfevents" in their name.
const fileName = "events.out.tfevents.starling"

// Field numbers and constants of TensorBoard's event.proto and summary.proto.
const (
	eventWallTime    = 1
	eventStep        = 2
	eventFileVersion = 3
	eventSummary     = 5
	eventSessionLog  = 7
	summaryValue     = 1
	valueTag         = 1
	valueSimple      = 2
	sessionStatus    = 1

	statusStart = 1
	fileVersion = "brain.Event:2" // the first version in which a session start discards later steps
)

// event is an encoded Event message. Its first field is the wall time.
type event []byte

// wallTime is the encoded first field of an event.
type wallTime [9]byte

func newEvent(at time.Time, step uint64, field protowire.Number, content []byte) event {
	seconds := float64(at.Unix()) + float64(at.Nanosecond())/1e9
	e := protowire.AppendTag(nil, eventWallTime, protowire.Fixed64Type)
	e = protowire.AppendFixed64(e, math.Float64bits(seconds))
	e = protowire.AppendTag(e, eventStep, protowire.VarintType)
	e = protowire.AppendVarint(e, min(step, math.MaxInt64))
	return appendBytes(e, field, content)
}

func appendBytes(message []byte, field protowire.Number, content []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(message, field, protowire.BytesType), content)
}

// scalars returns an event with one point for each tag.
func scalars(at time.Time, step uint64, values map[string]float64) event {
	var summary []byte
	for _, tag := range slices.Sorted(maps.Keys(values)) {
		value := protowire.AppendTag(appendBytes(nil, valueTag, []byte(tag)), valueSimple, protowire.Fixed32Type)
		value = protowire.AppendFixed32(value, math.Float32bits(float32(values[tag])))
		summary = appendBytes(summary, summaryValue, value)
	}
	return newEvent(at, step, eventSummary, summary)
}

// sessionStart returns an event that makes TensorBoard discard the points from step on.
func sessionStart(at time.Time, step uint64) event {
	status := protowire.AppendVarint(protowire.AppendTag(nil, sessionStatus, protowire.VarintType), statusStart)
	return newEvent(at, step, eventSessionLog, status)
}

// A TFRecord is a 64-bit length, its checksum, the data and their checksum.
const (
	headerSize   = 12
	checksumSize = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum is the masked CRC-32C of the TFRecord format.
func checksum(data []byte) uint32 {
	crc := crc32.Checksum(data, castagnoli)
	return (crc>>15 | crc<<17) + 0xa282ead8
}

func appendRecord(dst []byte, e event) []byte {
	length := binary.LittleEndian.AppendUint64(nil, uint64(len(e)))
	dst = binary.LittleEndian.AppendUint32(append(dst, length...), checksum(length))
	return binary.LittleEndian.AppendUint32(append(dst, e...), checksum(e))
}

// readRecords calls each for the events in the next size bytes, up to the first record that is incomplete or damaged.
// It returns the number of bytes before that record.
func readRecords(r io.Reader, size int64, each func(event)) (int64, error) {
	in := bufio.NewReader(r)
	var valid int64
	for size-valid >= headerSize+checksumSize {
		var header [headerSize]byte
		if _, err := io.ReadFull(in, header[:]); err != nil {
			return valid, err
		}
		length := binary.LittleEndian.Uint64(header[:])
		if binary.LittleEndian.Uint32(header[8:]) != checksum(header[:8]) ||
			length < uint64(len(wallTime{})) || length > uint64(size-valid-headerSize-checksumSize) {
			break
		}
		data := make([]byte, length+checksumSize)
		if _, err := io.ReadFull(in, data); err != nil {
			return valid, err
		}
		if binary.LittleEndian.Uint32(data[length:]) != checksum(data[:length]) {
			break
		}
		each(data[:length])
		valid += headerSize + int64(len(data))
	}
	return valid, nil
}

// eventFile is the event file of one run. It only grows, because a running TensorBoard keeps its position in the file.
type eventFile struct {
	path    string
	size    int64 // bytes that were read or written
	pending []event
	// found counts, by wall time, the events that another export wrote and that this one has not reached. A latest
	// time would not suffice, because a peer's clock can be set back between two starts.
	found map[wallTime]int
}

// flush appends the pending events that the file lacks, and returns their number.
func (f *eventFile) flush() (added int, err error) {
	if len(f.pending) == 0 {
		return 0, nil
	}
	if err := os.MkdirAll(filepath.Dir(f.path), 0o755); err != nil {
		return 0, err
	}
	file, err := os.OpenFile(f.path, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if err := f.readExisting(file); err != nil {
		return 0, err
	}
	var records []byte
	if f.size == 0 {
		// TensorBoard takes the start of a run from its first event.
		first := slices.Clone(f.pending[0][:len(wallTime{})])
		records = appendRecord(nil, appendBytes(first, eventFileVersion, []byte(fileVersion)))
	}
	for _, e := range f.pending {
		if at := wallTime(e); f.found[at] > 0 {
			f.found[at]--
		} else {
			records, added = appendRecord(records, e), added+1
		}
	}
	if _, err := file.WriteAt(records, f.size); err != nil {
		return 0, err
	}
	f.size, f.pending = f.size+int64(len(records)), nil
	return added, nil
}

// readExisting counts the events that other exports wrote, and removes a record that one of them left incomplete.
func (f *eventFile) readExisting(file *os.File) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if f.found == nil || info.Size() < f.size {
		f.size, f.found = 0, map[wallTime]int{}
	}
	version, unread := f.size == 0, info.Size()-f.size
	valid, err := readRecords(io.NewSectionReader(file, f.size, unread), unread, func(e event) {
		if !version {
			f.found[wallTime(e)]++
		}
		version = false
	})
	if f.size += valid; err != nil || valid == unread {
		return err
	}
	return file.Truncate(f.size)
}
