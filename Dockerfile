# The image has the agent and its built-in models. See docs/CLUSTERS.md for training scripts.
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags=-s -o /starling ./cmd/starling

# The Kubernetes Job needs a shell, and kubectl cp needs tar.
FROM busybox:1.37
COPY --from=build /starling /usr/local/bin/starling
# A new named volume takes the owner of this folder.
RUN mkdir /state && chown 65532:65532 /state
USER 65532:65532
WORKDIR /state
EXPOSE 4001/tcp 4001/udp
ENTRYPOINT ["starling"]
CMD ["up"]
