apiVersion: v2
name: vow
description: A distributed transaction coordinator with two-phase commit, sagas and named locks
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.27.0-0"
keywords: [transactions, two-phase-commit, sagas, locks, raft]
