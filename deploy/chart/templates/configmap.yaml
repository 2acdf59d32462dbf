{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}
{{- if .Values.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: etcd-guard-dashboard
  namespace: etcd-guard
  labels:
    app.kubernetes.io/name: etcd-guard
    grafana_dashboard: '1'
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ConfigMap") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
data:
  etcd-guard.json: |
    {
      "title": "etcd-guard",
      "uid": "etcd-guard",
      "description": "etcd clusters as etcd-guard sees them, and what it decides.",
      "tags": ["etcd", "etcd-guard"],
      "schemaVersion": 39,
      "version": 1,
      "editable": true,
      "graphTooltip": 1,
      "refresh": "30s",
      "time": {
        "from": "now-6h",
        "to": "now"
      },
      "timezone": "",
      "annotations": {
        "list": []
      },
      "links": [],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "data source",
            "type": "datasource",
            "query": "prometheus",
            "refresh": 1,
            "current": {},
            "hide": 0
          },
          {
            "name": "namespace",
            "label": "namespace",
            "type": "query",
            "datasource": {
              "type": "prometheus",
              "uid": "${datasource}"
            },
            "query": {
              "query": "label_values(etcdguard_denials_total, namespace)",
              "refId": "namespace"
            },
            "definition": "label_values(etcdguard_denials_total, namespace)",
            "refresh": 2,
            "sort": 1,
            "multi": true,
            "includeAll": true,
            "allValue": ".*",
            "current": {
              "selected": true,
              "text": ["All"],
              "value": ["$__all"]
            },
            "hide": 0
          },
          {
            "name": "guard",
            "label": "guard",
            "type": "query",
            "datasource": {
              "type": "prometheus",
              "uid": "${datasource}"
            },
            "query": {
              "query": "label_values(etcdguard_denials_total{namespace=~\"$namespace\"}, guard)",
              "refId": "guard"
            },
            "definition": "label_values(etcdguard_denials_total{namespace=~\"$namespace\"}, guard)",
            "refresh": 2,
            "sort": 1,
            "multi": true,
            "includeAll": true,
            "allValue": ".*",
            "current": {
              "selected": true,
              "text": ["All"],
              "value": ["$__all"]
            },
            "hide": 0
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "row",
          "title": "etcd clusters",
          "collapsed": false,
          "panels": [],
          "gridPos": {
            "x": 0,
            "y": 0,
            "w": 24,
            "h": 1
          }
        },
        {
          "id": 2,
          "type": "stat",
          "title": "Leader confirmed",
          "description": "1: a quorum of voters agrees on a leader. 0: deletions are denied.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "color": {
                "mode": "thresholds"
              },
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "color": "red",
                    "value": null
                  },
                  {
                    "color": "green",
                    "value": 1
                  }
                ]
              }
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "value_and_name",
            "reduceOptions": {
              "calcs": ["lastNotNull"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "max by (namespace, guard) (last_over_time(etcdguard_cluster_has_leader{namespace=~\"$namespace\", guard=~\"$guard\"}[3m]))",
              "legendFormat": "{{ "{{" }}namespace}}/{{ "{{" }}guard}}",
              "instant": true,
              "range": false
            }
          ],
          "gridPos": {
            "x": 0,
            "y": 1,
            "w": 6,
            "h": 8
          }
        },
        {
          "id": 3,
          "type": "stat",
          "title": "Disruptions allowed",
          "description": "Healthy voters beyond the quorum: how many members can be deleted now.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "color": {
                "mode": "thresholds"
              },
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "color": "red",
                    "value": null
                  },
                  {
                    "color": "green",
                    "value": 1
                  }
                ]
              }
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "value_and_name",
            "reduceOptions": {
              "calcs": ["lastNotNull"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "max by (namespace, guard) (last_over_time(etcdguard_cluster_disruptions_allowed{namespace=~\"$namespace\", guard=~\"$guard\"}[3m]))",
              "legendFormat": "{{ "{{" }}namespace}}/{{ "{{" }}guard}}",
              "instant": true,
              "range": false
            }
          ],
          "gridPos": {
            "x": 6,
            "y": 1,
            "w": 6,
            "h": 8
          }
        },
        {
          "id": 4,
          "type": "timeseries",
          "title": "Alarms",
          "description": "1: etcd has this alarm, and rejects writes until it is disarmed.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "max by (namespace, guard, alarm) (last_over_time(etcdguard_cluster_alarm{namespace=~\"$namespace\", guard=~\"$guard\"}[3m]))",
              "legendFormat": "{{ "{{" }}namespace}}/{{ "{{" }}guard}} {{ "{{" }}alarm}}",
              "range": true
            }
          ],
          "gridPos": {
            "x": 12,
            "y": 1,
            "w": 6,
            "h": 8
          }
        },
        {
          "id": 5,
          "type": "timeseries",
          "title": "Voters by health",
          "description": "An unknown voter is unreachable. An unhealthy voter responds, but lags or reports no leader.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "max by (namespace, guard, health) (last_over_time(etcdguard_cluster_voters{namespace=~\"$namespace\", guard=~\"$guard\"}[3m]))",
              "legendFormat": "{{ "{{" }}namespace}}/{{ "{{" }}guard}} {{ "{{" }}health}}",
              "range": true
            }
          ],
          "gridPos": {
            "x": 18,
            "y": 1,
            "w": 6,
            "h": 8
          }
        },
        {
          "id": 6,
          "type": "timeseries",
          "title": "Leader changes",
          "description": "Leader changes in each interval. Several changes between two checks count as one.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "sum by (namespace, guard) (increase(etcdguard_cluster_leader_changes_total{namespace=~\"$namespace\", guard=~\"$guard\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}namespace}}/{{ "{{" }}guard}}",
              "range": true
            }
          ],
          "gridPos": {
            "x": 0,
            "y": 9,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 7,
          "type": "timeseries",
          "title": "Reservations",
          "description": "Pods whose deletion was allowed, and that etcd-guard has not yet seen terminating.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "max by (namespace, guard) (last_over_time(etcdguard_reservations{namespace=~\"$namespace\", guard=~\"$guard\"}[3m]))",
              "legendFormat": "{{ "{{" }}namespace}}/{{ "{{" }}guard}}",
              "range": true
            }
          ],
          "gridPos": {
            "x": 8,
            "y": 9,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 8,
          "type": "timeseries",
          "title": "Pods: protected, and like etcd without an EtcdGuard",
          "description": "Unguarded pods look like etcd, but no EtcdGuard selects them.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "max by (namespace, guard) (last_over_time(etcdguard_guarded_pods{namespace=~\"$namespace\", guard=~\"$guard\"}[3m]))",
              "legendFormat": "{{ "{{" }}namespace}}/{{ "{{" }}guard}}",
              "range": true
            },
            {
              "refId": "B",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "max by (namespace) (last_over_time(etcdguard_unguarded_pods{namespace=~\"$namespace\"}[3m]))",
              "legendFormat": "unguarded in {{ "{{" }}namespace}}",
              "range": true
            }
          ],
          "gridPos": {
            "x": 16,
            "y": 9,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 9,
          "type": "row",
          "title": "Decisions",
          "collapsed": false,
          "panels": [],
          "gridPos": {
            "x": 0,
            "y": 17,
            "w": 24,
            "h": 1
          }
        },
        {
          "id": 10,
          "type": "timeseries",
          "title": "Denials by reason",
          "description": "Dry runs are left out. docs/reasons.md explains the reasons.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "sum by (reason, operation) (increase(etcdguard_denials_total{namespace=~\"$namespace\", guard=~\"$guard\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}reason}} ({{ "{{" }}operation}})",
              "range": true
            }
          ],
          "gridPos": {
            "x": 0,
            "y": 18,
            "w": 12,
            "h": 8
          }
        },
        {
          "id": 11,
          "type": "timeseries",
          "title": "Reviews by answer",
          "description": "Deletions and evictions of protected pods, dry runs left out.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "sum by (decision, reason) (increase(etcdguard_admission_requests_total{namespace=~\"$namespace\", guard=~\"$guard\", guard!=\"\", dry_run=\"false\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}decision}} {{ "{{" }}reason}}",
              "range": true
            }
          ],
          "gridPos": {
            "x": 12,
            "y": 18,
            "w": 12,
            "h": 8
          }
        },
        {
          "id": 12,
          "type": "table",
          "title": "Audit mode: requests that enforcing would deny",
          "description": "Counted since each replica started; dry runs are left out. In audit mode these requests were allowed, and nothing is protected.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none"
            },
            "overrides": []
          },
          "options": {
            "showHeader": true
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "sum by (kind, namespace, guard, reason) (max_over_time(etcdguard_audited_denials_total{namespace=~\"$namespace\"}[$__range]))",
              "legendFormat": "{{ "{{" }}namespace}}/{{ "{{" }}guard}} {{ "{{" }}kind}} {{ "{{" }}reason}}",
              "instant": true,
              "range": false,
              "format": "table"
            }
          ],
          "gridPos": {
            "x": 0,
            "y": 26,
            "w": 24,
            "h": 8
          }
        },
        {
          "id": 13,
          "type": "timeseries",
          "title": "Hand-offs of leadership",
          "description": "The outcome refused means that the cluster could not spare the leader even as a follower.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "sum by (namespace, guard, outcome) (increase(etcdguard_handoffs_total{namespace=~\"$namespace\", guard=~\"$guard\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}namespace}}/{{ "{{" }}guard}} {{ "{{" }}outcome}}",
              "range": true
            }
          ],
          "gridPos": {
            "x": 0,
            "y": 34,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 14,
          "type": "timeseries",
          "title": "Break-glass",
          "description": "Deletions that were allowed without a check.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "sum by (namespace, guard) (increase(etcdguard_break_glass_total{namespace=~\"$namespace\", guard=~\"$guard\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}namespace}}/{{ "{{" }}guard}}",
              "range": true
            }
          ],
          "gridPos": {
            "x": 8,
            "y": 34,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 15,
          "type": "timeseries",
          "title": "Errors, and what was no review",
          "description": "InternalError means that a request was denied because of an error in etcd-guard.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "sum by (reason) (increase(etcdguard_admission_requests_total{decision=\"error\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}reason}}",
              "range": true
            }
          ],
          "gridPos": {
            "x": 16,
            "y": 34,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 16,
          "type": "row",
          "title": "Time",
          "collapsed": false,
          "panels": [],
          "gridPos": {
            "x": 0,
            "y": 42,
            "w": 24,
            "h": 1
          }
        },
        {
          "id": 17,
          "type": "timeseries",
          "title": "Reviews: time to the answer",
          "description": "The API server waits until the webhook's timeout, 10 s by default.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "histogram_quantile(0.5, sum by (le, operation) (rate(etcdguard_admission_duration_seconds_bucket[$__rate_interval])))",
              "legendFormat": "{{ "{{" }}operation}} 50 %",
              "range": true
            },
            {
              "refId": "B",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "histogram_quantile(0.9, sum by (le, operation) (rate(etcdguard_admission_duration_seconds_bucket[$__rate_interval])))",
              "legendFormat": "{{ "{{" }}operation}} 90 %",
              "range": true
            },
            {
              "refId": "C",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "histogram_quantile(0.99, sum by (le, operation) (rate(etcdguard_admission_duration_seconds_bucket[$__rate_interval])))",
              "legendFormat": "{{ "{{" }}operation}} 99 %",
              "range": true
            }
          ],
          "gridPos": {
            "x": 0,
            "y": 43,
            "w": 12,
            "h": 8
          }
        },
        {
          "id": 18,
          "type": "timeseries",
          "title": "Reviews in flight",
          "description": "Reviews in progress at the moment of the scrape.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "etcdguard_admission_requests_in_flight",
              "legendFormat": "{{ "{{" }}instance}}",
              "range": true
            }
          ],
          "gridPos": {
            "x": 12,
            "y": 43,
            "w": 12,
            "h": 8
          }
        },
        {
          "id": 19,
          "type": "timeseries",
          "title": "etcd: requests a second by method and outcome",
          "description": "All clusters together.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "reqps",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "sum by (method, outcome) (rate(etcdguard_etcd_request_duration_seconds_count[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}method}} {{ "{{" }}outcome}}",
              "range": true
            }
          ],
          "gridPos": {
            "x": 0,
            "y": 51,
            "w": 12,
            "h": 8
          }
        },
        {
          "id": 20,
          "type": "timeseries",
          "title": "etcd: time of a request",
          "description": "Requests with any outcome, including those without a response.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "histogram_quantile(0.5, sum by (le, method) (rate(etcdguard_etcd_request_duration_seconds_bucket[$__rate_interval])))",
              "legendFormat": "{{ "{{" }}method}} 50 %",
              "range": true
            },
            {
              "refId": "B",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "histogram_quantile(0.9, sum by (le, method) (rate(etcdguard_etcd_request_duration_seconds_bucket[$__rate_interval])))",
              "legendFormat": "{{ "{{" }}method}} 90 %",
              "range": true
            },
            {
              "refId": "C",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "histogram_quantile(0.99, sum by (le, method) (rate(etcdguard_etcd_request_duration_seconds_bucket[$__rate_interval])))",
              "legendFormat": "{{ "{{" }}method}} 99 %",
              "range": true
            }
          ],
          "gridPos": {
            "x": 12,
            "y": 51,
            "w": 12,
            "h": 8
          }
        },
        {
          "id": 21,
          "type": "row",
          "title": "etcd-guard itself",
          "collapsed": false,
          "panels": [],
          "gridPos": {
            "x": 0,
            "y": 59,
            "w": 24,
            "h": 1
          }
        },
        {
          "id": 22,
          "type": "stat",
          "title": "Replicas ready",
          "description": "Replicas that are ready to serve admission requests.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "color": {
                "mode": "thresholds"
              },
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "color": "red",
                    "value": null
                  },
                  {
                    "color": "green",
                    "value": 1
                  }
                ]
              }
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "value_and_name",
            "reduceOptions": {
              "calcs": ["lastNotNull"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "sum(etcdguard_ready)",
              "legendFormat": "ready",
              "instant": true,
              "range": false
            }
          ],
          "gridPos": {
            "x": 0,
            "y": 60,
            "w": 4,
            "h": 8
          }
        },
        {
          "id": 23,
          "type": "stat",
          "title": "Replicas that keep the status",
          "description": "Should be 1. With 0, no replica monitors the etcd clusters.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "color": {
                "mode": "thresholds"
              },
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "color": "red",
                    "value": null
                  },
                  {
                    "color": "green",
                    "value": 1
                  }
                ]
              }
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "value_and_name",
            "reduceOptions": {
              "calcs": ["lastNotNull"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "sum(etcdguard_keeps_status)",
              "legendFormat": "keeps status",
              "instant": true,
              "range": false
            }
          ],
          "gridPos": {
            "x": 4,
            "y": 60,
            "w": 4,
            "h": 8
          }
        },
        {
          "id": 24,
          "type": "stat",
          "title": "Certificate expires in",
          "description": "The certificate that each replica serves.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "color": {
                "mode": "thresholds"
              },
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {
                    "color": "red",
                    "value": null
                  },
                  {
                    "color": "green",
                    "value": 1209600
                  }
                ]
              }
            },
            "overrides": []
          },
          "options": {
            "colorMode": "background",
            "graphMode": "none",
            "textMode": "value_and_name",
            "reduceOptions": {
              "calcs": ["lastNotNull"],
              "fields": "",
              "values": false
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "etcdguard_certificate_expiry_timestamp_seconds - time()",
              "legendFormat": "{{ "{{" }}instance}}",
              "instant": true,
              "range": false
            }
          ],
          "gridPos": {
            "x": 8,
            "y": 60,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 25,
          "type": "table",
          "title": "Versions",
          "description": "The versions of etcd-guard and Node.js, and how many replicas run them.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none"
            },
            "overrides": []
          },
          "options": {
            "showHeader": true
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "count by (version, node) (etcdguard_build_info)",
              "legendFormat": "{{ "{{" }}version}}",
              "instant": true,
              "range": false,
              "format": "table"
            }
          ],
          "gridPos": {
            "x": 16,
            "y": 60,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 26,
          "type": "timeseries",
          "title": "Memory",
          "description": "The resident memory of each replica.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "process_resident_memory_bytes{job=\"etcd-guard\"}",
              "legendFormat": "{{ "{{" }}instance}}",
              "range": true
            }
          ],
          "gridPos": {
            "x": 0,
            "y": 68,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 27,
          "type": "timeseries",
          "title": "Event loop: 99 % of timers are late by at most",
          "description": "The event loop delay, which adds to the duration of every review.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "nodejs_eventloop_lag_p99_seconds{job=\"etcd-guard\"}",
              "legendFormat": "{{ "{{" }}instance}}",
              "range": true
            }
          ],
          "gridPos": {
            "x": 8,
            "y": 68,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 28,
          "type": "timeseries",
          "title": "Files that could not be reloaded",
          "description": "The old version stays in use.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "sum by (instance, file) (increase(etcdguard_reload_failures_total[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}instance}} {{ "{{" }}file}}",
              "range": true
            }
          ],
          "gridPos": {
            "x": 16,
            "y": 68,
            "w": 8,
            "h": 8
          }
        }
      ]
    }
{{- end }}
