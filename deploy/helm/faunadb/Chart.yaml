apiVersion: v2
name: faunadb
description: A FaunaDB cluster with query nodes, a replica group for each shard, and etcd
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.25.0-0"
