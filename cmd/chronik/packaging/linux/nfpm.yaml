# Contents of the Debian and Red Hat packages. 'make release' sets the variables.
name: chronik
arch: ${ARCH}
version: ${VERSION}
section: net
maintainer: The Chronik project
description: |
  Kafka-compatible event broker
  One binary without a JVM. Every partition is replicated by Raft and fsynced before it is
  acknowledged.
license: Apache-2.0
umask: 0o022
scripts:
  postinstall: linux/postinstall
  preremove: linux/preremove
  postremove: linux/postremove
overrides:
  deb: { depends: [passwd] }
  rpm: { depends: [shadow-utils] }
contents:
  - { src: "${BUILT}/chronik", dst: /usr/bin/chronik, expand: true }
  - { src: linux/chronik.service, dst: /usr/lib/systemd/system/chronik.service }
  - { src: linux/chronik.yaml, dst: /etc/chronik/chronik.yaml, type: config|noreplace }
  - { src: "${SHARED}/man/*.gz", dst: /usr/share/man/man1, expand: true }
  - { src: "${SHARED}/completions/chronik.bash", dst: /usr/share/bash-completion/completions/chronik, expand: true }
  - { src: "${SHARED}/completions/chronik.fish", dst: /usr/share/fish/vendor_completions.d/chronik.fish, expand: true }
  - { src: "${SHARED}/completions/_chronik", dst: /usr/share/zsh/vendor-completions/_chronik, packager: deb, expand: true }
  - { src: "${SHARED}/completions/_chronik", dst: /usr/share/zsh/site-functions/_chronik, packager: rpm, expand: true }
  - { src: "${MANUAL}", dst: /usr/share/doc/chronik, expand: true }
  - { src: ../../../LICENSE, dst: /usr/share/doc/chronik/copyright }
