"""The parts of starling.huggingface."""
