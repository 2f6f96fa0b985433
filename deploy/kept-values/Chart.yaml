apiVersion: v2
name: kept-values
description: Lets deploy/kubernetes.sh compare values as Helm reads them. It is never installed.
version: 1.0.0
