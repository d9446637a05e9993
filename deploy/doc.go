// Package deploy holds files that run agents under Slurm, Kubernetes, Compose and systemd, and that monitor them with
// Prometheus and Grafana. Its tests check the files against the agent. See docs/CLUSTERS.md and docs/MONITORING.md.
package deploy
