"""Encrypts a note, so that only peers that know its secret can read it. Agents pass every note to all peers.

Python's standard library has no cipher, so SHAKE256 generates the key stream. As in SIV (RFC 5297), the nonce is an
HMAC of the text, and also authenticates it.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import zlib

import numpy as np

from .._agent.board import MAX_NOTE

TAG = 32  # bytes
BLOCK = 256  # bytes to which a text is padded, because its exact length depends on its values


def name_of(secret: bytes) -> str:
    """Return the public name of the note with a secret."""
    return _derive(secret, b"name").hex()[:16]


def seal(secret: bytes, text: str) -> str:
    """Return the encrypted form of a text that is shorter than MAX_NOTE."""
    plain = zlib.compress(text.encode())  # makes up for base64
    plain += bytes(-len(plain) % BLOCK)
    tag = _derive(secret, b"tag" + plain)
    return base64.b64encode(tag + _mask(secret, tag, plain)).decode()


def unseal(secret: bytes, note: str) -> str:
    """Undo seal, or raise ValueError."""
    sealed = base64.b64decode(note)
    tag = sealed[:TAG]
    plain = _mask(secret, tag, sealed[TAG:])
    if not hmac.compare_digest(tag, _derive(secret, b"tag" + plain)):
        raise ValueError("the note has another secret, or was altered")
    inflater = zlib.decompressobj()
    try:
        text = inflater.decompress(plain, MAX_NOTE)
    except zlib.error as error:
        raise ValueError(f"the note is malformed: {error}") from error
    if not inflater.eof:
        raise ValueError(f"the note does not end within {MAX_NOTE} bytes")
    return text.decode()


def _derive(secret: bytes, purpose: bytes) -> bytes:
    return hmac.digest(secret, purpose, "sha256")


def _mask(secret: bytes, tag: bytes, data: bytes) -> bytes:
    stream = hashlib.shake_256(_derive(secret, b"stream" + tag)).digest(len(data))
    return bytes(np.frombuffer(data, np.uint8) ^ np.frombuffer(stream, np.uint8))
