version: 1
run: digits
train:
  wait: {grace: 15, timeout: soon}
  stop: {time: 90}
network:
  upload_limit: 50
  buffer: 12 parsecs
peers:
  - select: 3
    compute: {step: 10, jitter: 0.1, times: 3}
    link: {latency: -4ms, up: 5mbit}
