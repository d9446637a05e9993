"""The file of tensors that a script changed after its last step."""

import json
import struct
from types import SimpleNamespace

from starling.result import Result


def test_tensors_are_aligned(tmp_path):
    widths = {"BOOL": 1, "F16": 2, "F32": 4, "I64": 8}

    def read_span(span, chunk):
        chunk[:] = bytes([len(chunk)]) * len(chunk)

    tensors = [SimpleNamespace(name=dtype, dtype=dtype, shape=[3]) for dtype in widths]
    result = Result(SimpleNamespace(tensors=tensors, read_span=read_span))
    result.path = str(tmp_path / "result")
    assert result.submit()

    content = (tmp_path / "result").read_bytes()
    body = 8 + struct.unpack_from("<Q", content)[0]
    assert body % 8 == 0
    for dtype, entry in json.loads(content[8:body]).items():
        start, end = entry["data_offsets"]
        assert start % widths[dtype] == 0
        assert content[body + start : body + end] == bytes([end - start]) * 3 * widths[dtype]
