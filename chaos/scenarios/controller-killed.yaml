name: controller-killed
breaks: >-
  The controller is killed with SIGKILL while topics are created and deleted. Every acknowledged
  change survives on every node.
load: {admin: true}
faults:
  - {fault: kill, node: controller, every: 6s, for: 1s..3s}
