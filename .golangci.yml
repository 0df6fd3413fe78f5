version: "2"

run:
  timeout: 30m
  build-tags: [integration]

issues:
  max-same-issues: 0
  max-issues-per-linter: 0

linters:
  default: none
  enable:
    - copyloopvar
    - depguard
    - durationcheck
    - errcheck
    - errorlint
    - exhaustive
    - fatcontext
    - forbidigo
    - funlen
    - gocritic
    - godot
    - govet
    - ineffassign
    - misspell
    - modernize
    - nilerr
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usetesting
    - wastedassign
    - zerologlint
  settings:
    exhaustive:
      default-signifies-exhaustive: true
    funlen:
      lines: 70
      statements: -1
      ignore-comments: true
    nolintlint:
      require-explanation: true
      require-specific: true
    errcheck:
      exclude-functions:
        - (io.Closer).Close
        - (chronik/wal/vfs.File).Close
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - fmt.Fprintf
        - fmt.Fprintln
        - chronik/protocol/text.Fprintf
    revive:
      rules:
        - name: package-comments
        - name: exported
        - name: context-as-argument
        - name: receiver-naming
        - name: file-length-limit
          arguments:
            - max: 800
              skipComments: true
              skipBlankLines: true
    depguard:
      rules:
        protocol:
          files: ["**/protocol/**", "!$test"]
          deny:
            - { pkg: chronik/wal, desc: "protocol is the bottom layer: wire format only" }
            - { pkg: chronik/cluster, desc: "protocol is the bottom layer: wire format only" }
            - { pkg: chronik/actors, desc: "protocol is the bottom layer: wire format only" }
            - { pkg: chronik/cmd, desc: "protocol is the bottom layer: wire format only" }
            - { pkg: net/http, desc: "no HTTP in the wire format" }
        wal:
          files: ["**/wal/**", "!$test"]
          deny:
            - { pkg: chronik/cluster, desc: "storage does not know the state machines above it" }
            - { pkg: chronik/actors, desc: "storage does not know the actors above it" }
            - { pkg: chronik/cmd, desc: "storage does not know the program above it" }
            - { pkg: net/http, desc: "no HTTP in storage" }
        cluster:
          files: ["**/cluster/**", "!**/chaos/**", "!**/cmd/**", "!$test"]
          deny:
            - { pkg: chronik/actors, desc: "state machines and Raft do not know the actors above them" }
            - { pkg: chronik/cmd, desc: "state machines and Raft do not know the program above them" }
            - { pkg: net/http, desc: "no HTTP in the cluster layer" }
        actors:
          files: ["**/actors/**", "!$test"]
          deny:
            - { pkg: chronik/cmd, desc: "actors do not know the program above them" }
            - { pkg: chronik/bench, desc: "bench is a black-box client" }
            - { pkg: chronik/chaos, desc: "chaos is a black-box client" }
        black-box:
          files: ["**/bench/**", "**/chaos/**", "**/internal/process/**", "!**/actors/**", "!**/cmd/**", "!$test"]
          deny:
            - { pkg: chronik/actors, desc: "bench and chaos speak Kafka and HTTP to a running node" }
            - { pkg: chronik/cluster, desc: "bench and chaos speak Kafka and HTTP to a running node" }
            - { pkg: chronik/wal, desc: "bench and chaos speak Kafka and HTTP to a running node" }
        bench:
          files: ["**/bench/**"]
          deny:
            - { pkg: chronik/chaos, desc: "bench and chaos are independent; what they share is in internal" }
        chaos:
          files: ["**/chaos/**"]
          deny:
            - { pkg: chronik/bench, desc: "bench and chaos are independent; what they share is in internal" }
        node:
          files: ["**/actors/node/**", "!$test"]
          deny:
            - { pkg: chronik/actors/broker, desc: "a node does not know what it runs on" }
            - { pkg: chronik/actors/simulation, desc: "a node does not know what it runs on" }
            - { pkg: os, desc: "files come by the port wal/vfs" }
            - { pkg: net/http, desc: "sockets are the owner's" }
            - { pkg: crypto/rand, desc: "randomness comes in through a port" }
        quarantine-dragonboat:
          files: ["$all", "!**/cluster/raft/**", "!**/wal/*.go"]
          deny:
            - { pkg: github.com/lni, desc: "Dragonboat is known only to cluster/raft and to wal's log store" }
        quarantine-memberlist:
          files: ["$all", "!**/cluster/gossip/**"]
          deny:
            - { pkg: github.com/hashicorp/memberlist, desc: "memberlist is known only to cluster/gossip" }
        quarantine-protoactor:
          files: ["$all", "!**/actors/runtime/**"]
          deny:
            - { pkg: github.com/asynkron/protoactor-go, desc: "protoactor is known only to actors/runtime" }
        quarantine-compression:
          files: ["$all", "!**/protocol/batch/**", "!$test"]
          deny:
            - { pkg: github.com/klauspost/compress, desc: "compression lives in protocol/batch" }
            - { pkg: github.com/pierrec/lz4, desc: "compression lives in protocol/batch" }
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Since|After|Sleep|Tick|NewTimer|NewTicker|AfterFunc|Until)$
          msg: time comes in through the Clock port or in the command
        - pattern: ^rand\.
          msg: randomness comes in through a port
  exclusions:
    generated: lax
    rules:
      # Context.Rand is the port.
      - linters: [forbidigo]
        source: ctx\.Rand\(\)
      # Pure packages and actors may not read the clock or draw random numbers.
      - path-except: (cluster/(metafsm|shardfsm|groupfsm|assignor|txnfsm|entry|placement|topicconfig)|protocol|actors/(node|shards/(partition|commit)|coordinators|peers/discovery))/|actors/peers/link/(actor|calls|frame|hello|metrics|network|outbox|session)\.go
        linters: [forbidigo]
      - path: _test\.go
        linters: [forbidigo, funlen, errcheck, unparam, godot, gocritic, revive]

formatters:
  enable: [gofumpt, gci]
  settings:
    gofumpt:
      module-path: chronik
    gci:
      sections: [standard, default, "prefix(chronik)"]
  exclusions:
    generated: lax
