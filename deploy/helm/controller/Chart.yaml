apiVersion: v2
name: changewell-controller
description: Canaries and automatic undo for the ConfigMaps of one namespace
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.21.0-0"
