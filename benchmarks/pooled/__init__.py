"""The benchmark of peers that pool their memory."""
