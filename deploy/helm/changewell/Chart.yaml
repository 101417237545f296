apiVersion: v2
name: changewell
description: Strongly consistent key-value store for configuration data with a replayable change feed
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.21.0-0"
