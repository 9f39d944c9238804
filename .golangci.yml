# Strict where a finding is nearly always right; what only this project knows is in test/lint.
version: "2"

run:
  timeout: 30m
  allow-serial-runners: true # wait for another run, instead of failing

linters:
  default: none
  enable:
    - asciicheck
    - bidichk
    - bodyclose
    - copyloopvar
    - durationcheck
    - errcheck
    - errorlint
    - exhaustive
    - funlen
    - gocheckcompilerdirectives
    - gocritic
    - govet
    - ineffassign
    - intrange
    - lll
    - makezero
    - misspell
    - nilerr
    - nolintlint
    - predeclared
    - revive
    - staticcheck
    - unconvert
    - unused
    - wastedassign
  settings:
    errcheck:
      check-type-assertions: false
    errorlint:
      asserts: true
      comparison: true
      errorf: true
    exhaustive:
      # A default says: all others alike. Without one every value has its case.
      default-signifies-exhaustive: true
    funlen:
      lines: 70
      statements: -1
      ignore-comments: true
    gocritic:
      disabled-checks:
        - ifElseChain # a switch is no better for two conditions
        - singleCaseSwitch # one message type so far, more to come
    govet:
      enable-all: true
      disable:
        - fieldalignment # order is for readers; the hot structs are measured
        - shadow # err in an inner scope is the habit of the language
    lll:
      line-length: 140
      tab-width: 4
    misspell:
      locale: US
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: early-return
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
          arguments:
            - disableStutteringCheck
        - name: file-length-limit
          arguments:
            - max: 600
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
    staticcheck:
      checks:
        - all
        - -ST1000 # revive checks package comments
        - -ST1022 # "Name: what it means" is how lists are described here
        - -QF1008 # naming the embedded field can be the clearer way
  exclusions:
    generated: strict
    presets:
      - std-error-handling # Close, Flush, Fprint: what could one do about it
    rules:
      - path: _test\.go
        linters:
          - funlen
          - lll
          - bodyclose
      # A mutant's line is its table.
      - path: test/mutants/list_
        linters:
          - lll
      - path: _test\.go
        text: 'exported: |dot-imports: '
      # "Name: what it means" is how lists of constants, errors and messages are described here.
      - text: 'exported: comment on exported (const|var|type) .* should be of the form'
        linters:
          - revive
      - text: 'method GetId should be GetID' # as in protoactor's PID
        linters:
          - staticcheck
      # Methods that implement an interface are described where the interface is.
      - text: 'exported: exported method .*\.(Error|Unwrap|String|Receive|HandleFailure|Read|Write|Close|LocalAddr|RemoteAddr|Addr|Name|Len|Less|Swap|Push|Pop) should have comment'
        linters:
          - revive

formatters:
  enable:
    - gofmt

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
