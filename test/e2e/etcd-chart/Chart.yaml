apiVersion: v2
name: etcd
description: Sets each field that a repair changes. Its pods can't run.
version: 1.0.0
