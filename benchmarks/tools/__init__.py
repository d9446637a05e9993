"""Real training tools, alone and on two peers."""
