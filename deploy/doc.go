// Package deploy holds files that run agents under Slurm, Kubernetes, Compose and systemd, and tests that the agent
// accepts their flags and configurations. See docs/CLUSTERS.md.
package deploy
