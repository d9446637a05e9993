# Who may import whom, lengths, names and comments are checked by internal/test/tidy,
# with the reason of each rule; here is what needs types.
version: "2"

run:
  timeout: 15m
  build-tags: [netns]

linters:
  default: none
  enable:
    - asciicheck       # letters that look like others
    - bidichk          # text that reads other than it runs
    - bodyclose
    - copyloopvar
    - dupword
    - durationcheck    # a duration times a duration
    - errcheck
    - errchkjson
    - errorlint        # wrapped errors are compared with errors.Is and As
    - gocheckcompilerdirectives
    - gochecksumtype   # a type switch over events or effects misses none
    - govet
    - ineffassign
    - misspell
    - nilerr
    - nolintlint       # an exception says which rule and why
    - predeclared
    - reassign
    - revive
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usestdlibvars
    - usetesting
    - wastedassign
    - whitespace

  settings:
    errcheck:
      exclude-functions:
        - (*bufio.Writer).WriteString   # the writer keeps its first error for Flush
        - (*bufio.Writer).WriteByte
        - (*bufio.Writer).Write
        - fmt.Fprint(*bufio.Writer)
        - fmt.Fprintf(*bufio.Writer)
        - fmt.Fprintln(*bufio.Writer)
        - fmt.Fprint(*text/tabwriter.Writer)   # so does this one
        - fmt.Fprintf(*text/tabwriter.Writer)
        - fmt.Fprintln(*text/tabwriter.Writer)
    gochecksumtype:
      default-signifies-exhaustive: false
    misspell:
      locale: UK
      mode: restricted   # comments: names of other people's functions are theirs
      ignore-rules: [color, center]   # the words of NO_COLOR and of a mean
    nolintlint:
      require-explanation: true
      require-specific: true
    govet:
      enable-all: true
      disable:
        - fieldalignment   # order of fields is for readers
        - shadow           # err in an inner scope is idiom
    revive:
      rules:
        - name: exported         # comments begin with the name
          arguments: [disableChecksOnMethods]
        - name: blank-imports
        - name: context-as-argument
        - name: dot-imports
        - name: error-return
        - name: error-strings
        - name: error-naming
        - name: increment-decrement
        - name: indent-error-flow
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
    staticcheck:
      checks: ["all", "-ST1000", "-ST1020", "-ST1021", "-ST1022", "-QF*"]   # comments: revive and internal/test/tidy

  exclusions:
    generated: strict
    rules:
      - path: ^consensus/(protocol|recipe)\.go$   # groups of aliases share a comment
        linters: [revive]
        text: comment on exported type
      - path: _test\.go
        linters: [errcheck, errorlint, unparam]
      - linters: [errcheck]
        source: '^\s*defer '          # what was read is closed; what was written is closed by name
      - linters: [errcheck]
        path: ^cmd/
        text: fmt\.Fprint            # a terminal that is gone cannot be told

formatters:
  enable: [gofumpt]
  settings:
    gofumpt:
      module-path: github.com/starling-ml/starling
      extra-rules: false

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
