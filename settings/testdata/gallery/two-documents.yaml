version: 1
run: digits
---
version: 1
run: other
