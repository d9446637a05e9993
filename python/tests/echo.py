"""A fake agent for the uploads of one script."""

import io
import math
from unittest import mock

from starling._summing.channel import Channel
from starling._summing.upload import Upload
from starling._summing.vector import Vector
from starling.link import Link


class Echo:
    """An agent without shared memory, whose sum has one term."""

    def __init__(self, parameters):
        self.parts = []
        self.dies_after = math.inf  # bytes of the sum
        self.channel = Channel("", Vector(parameters, [], 1))
        with mock.patch.object(Link, "connect", lambda *_: self):
            self.channel.begin()
        self.upload = Upload(self.channel)

    def send(self, kind, blob=b"", again=False, bits=0, **_):
        self.parts = [] if again or kind == "begin" else [*self.parts, bytes(blob)]
        self.answer = {"action": "apply", "bits": bits} if kind == "submit" else {"action": "train"}

    def read_head(self):
        self.sum, self.parts = io.BytesIO(b"".join(self.parts)), []
        return self.answer, len(self.sum.getbuffer())

    def read_into(self, buffer):
        if self.sum.tell() >= self.dies_after:
            raise ConnectionResetError
        self.sum.readinto(buffer)

    def close(self):
        pass

    def exchange(self, bits):
        vector = self.upload.vector
        vector.begin_figures()
        self.upload.finish()
        self.channel.submit(bits=bits)
        if is_complete := self.channel.receive():
            vector.complete()
        return is_complete
