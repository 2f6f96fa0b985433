"""Alerts: promtool takes them, each fires when it should and not before; and where their links lead."""

import json
import re
import subprocess

import pytest
import yaml
from chart import CHART, ROOT, definitions_of, helm, render

RULES = CHART / "monitoring" / "alerts.yaml"
WHO = 'namespace="iot",job="mq",instance="mq-0"'


def queues(*used):
    """Nodes with a quota of 100 bytes."""
    return {f'skeinmq_queue_quota_{name}{{namespace="iot",job="mq",instance="mq-{node}"}}': f"{value}x60"
            for node, each in enumerate(used) for name, value in (("bytes", 100), ("used_bytes", each))}


def disks(*sync_ms, syncs=100):
    """Nodes that sync so often a minute. None is an idle node."""
    return {f'skeinmq_fsync_seconds_{name}{{namespace="iot",job="mq",instance="mq-{node}"}}': f"1+{step if each else 0}x60"
            for node, each in enumerate(sync_ms) for name, step in (("count", syncs), ("sum", syncs * (each or 0) / 1000))}


def digests(*of_queues):
    """Nodes that agree on the connectors."""
    return {f'skeinmq_config_shared_info{{namespace="iot",job="mq",instance="mq-{node}",key="{key}",digest="{digest}"}}': "1x60"
            for node, each in enumerate(of_queues) for key, digest in (("connectors", "c"), ("queues", each))}


def work_queue(waiting=0, assigned=0, running=0, workers=0):
    """One node stores the queue, and another one has its workers."""
    nodes = ({"messages": waiting, "assigned_messages": 0, "running_messages": 0, "workers": 0},
             {"assigned_messages": assigned, "running_messages": running, "workers": workers})
    return {f'skeinmq_work_queue_{name}{{namespace="iot",job="mq",instance="mq-{node}",queue="jobs"}}': f"{value}x60"
            for node, figures in enumerate(nodes) for name, value in figures.items()}


def backups(scheduled, successful, name="mq-skeinmq-backup", namespace="iot"):
    """What kube-state-metrics says of a CronJob."""
    return {f'kube_cronjob_status_last_{what}_time{{namespace="{namespace}",cronjob="{name}"}}': values
            for what, values in (("schedule", scheduled), ("successful", successful))}


def filling(used, limit, well=70, ill=90):
    """The case of an alert on the share of a limit, in percent."""
    return *({used: f"{share}x60", limit: "100x60"} for share in (well, ill)), 30


# Alert: series that are well, series that are not, and after how many minutes it has to have fired. A value is promtool's notation
# (start+step x times), a minute each.
CASES = {
    "NoBrokerUp": ({"skeinmq_build_info{%s}": "1x5 stale", "up{%s}": "1x5 0x60", 'up{namespace="iot",job="mq",instance="mq-1"}': "1x60",
                    'up{job="other"}': "0x60"},
                   {"skeinmq_build_info{%s}": "1x5 stale", "up{%s}": "1x5 0x60", 'up{job="other"}': "1x60"}, 10),
    "CoordinatorStateMissing": ({"skeinmq_coordinator_state_missing{%s}": "0x60"},
                                {"skeinmq_coordinator_state_missing{%s}": "0x9 1x9"}, 11),
    "StreamReaderPassed": ({'skeinmq_stream_readers_passed_total{%s,stream="readings"}': "0x60"},
                           {'skeinmq_stream_readers_passed_total{%s,stream="readings"}': "0x9 1x9"}, 11),
    "DefinitionVanished": ({'skeinmq_undeclared_messages{%s,kind="streams",name="readings"}': "0x60"},
                           {'skeinmq_undeclared_messages{%s,kind="streams",name="readings"}': "7x60"}, 10),
    "NodeDown": ({'skeinmq_peer_up{%s,peer="b"}': "1x60", 'skeinmq_peer_up{namespace="iot",job="mq",instance="mq-1",peer="b"}': "0x60"},
                 {'skeinmq_peer_up{%s,peer="b"}': "1x10 0x60"}, 20),
    "PartitionsUnavailable": ({"skeinmq_partitions_unavailable{%s}": "0x60"}, {"skeinmq_partitions_unavailable{%s}": "0x9 85x60"}, 15),
    "PartitionsAtRisk": ({"skeinmq_partitions_at_risk{%s}": "85x10 0x50"}, {"skeinmq_partitions_at_risk{%s}": "0x9 85x60"}, 30),
    "CopiesOnOneMachine": ({"skeinmq_partitions_on_one_machine{%s}": "25x20 0x40"}, {"skeinmq_partitions_on_one_machine{%s}": "25x60"}, 30),
    "QueueHeadroom": ({"skeinmq_queue_leave_excess_bytes{%s}": "9x3 0x60"}, {"skeinmq_queue_leave_excess_bytes{%s}": "9x60"}, 10),
    "OverQuota": (queues(100, 10), queues(120, 10), 5),
    "BelowMinCopies": ({"skeinmq_partitions_below_min_copies{%s}": "0x60"}, {"skeinmq_partitions_below_min_copies{%s}": "0x9 85x60"}, 15),
    "SessionsLost": ({"skeinmq_partitions_lost{%s}": "85x100"}, {"skeinmq_partitions_lost{%s}": "0x60 85x60"}, 90),
    "CopiesFlapping": ({"skeinmq_copies_dropped_total{%s}": "0x30 85x60"}, {"skeinmq_copies_dropped_total{%s}": "0+20x60"}, 45),
    "CoordinatorUnreachable": ({"skeinmq_coordinator_silent_seconds{%s}": "0x9 60x2 0x60"},
                               {"skeinmq_coordinator_silent_seconds{%s}": "0+60x60"}, 10),
    "FeedLag": ({'skeinmq_feed_lag_changes{%s,peer="b"}': "900x60"}, {'skeinmq_feed_lag_changes{%s,peer="b"}': "5000x60"}, 10),
    "RouteDivergence": ({'skeinmq_digest_divergences_total{%s,kind="routes"}': "3x60",
                         'skeinmq_digest_divergences_total{%s,kind="retained"}': "0+1x60"},
                        {'skeinmq_digest_divergences_total{%s,kind="routes"}': "0x9 1x60"}, 20),
    "VersionSkew": ({"skeinmq_cluster_version_mismatch{%s}": "1x50 0x60"}, {"skeinmq_cluster_version_mismatch{%s}": "1x100"}, 90),
    "OutboxGrowing": ({"skeinmq_outbox_oldest_age_seconds{%s}": "0+60x60", "skeinmq_outbox_bytes{%s}": "60000-1000x60"},
                      {"skeinmq_outbox_oldest_age_seconds{%s}": "0+60x60", "skeinmq_outbox_bytes{%s}": "0+1000x60"}, 30),
    "DropRate": ({'skeinmq_messages_dropped_total{%s,reason="queue_full"}': "0+5x60",
                  'skeinmq_messages_dropped_total{%s,reason="no_subscriber"}': "0+5000x60",
                  'skeinmq_messages_total{%s,direction="out",qos="1"}': "0+1000x60"},
                 {'skeinmq_messages_dropped_total{%s,reason="queue_full"}': "0+50x60",
                  'skeinmq_messages_total{%s,direction="out",qos="1"}': "0+1000x60"}, 30),
    "QueueDrops": ({'skeinmq_limit_hits_total{%s,limit="max_inflight"}': "0+5x60",
                    'skeinmq_limit_hits_total{%s,limit="max_session_memory"}': "2x60"},
                   {'skeinmq_limit_hits_total{%s,limit="max_session_memory"}': "0x27 1x30"}, 30),
    "QueueRefuses": ({'skeinmq_messages_dropped_total{%s,reason="queue_refuses"}': "0x9 7x50"},
                     {'skeinmq_messages_dropped_total{%s,reason="queue_refuses"}': "0+5x60"}, 30),
    "QueueFilling": ({"skeinmq_queue_time_left_seconds{%s}": "_x28 600 stale"}, {"skeinmq_queue_time_left_seconds{%s}": "9000-60x60"}, 30),
    "ConnectionChurn": ({'skeinmq_connections_accepted_total{%s,listener="mqtt"}': "0+600x60", "skeinmq_connections{%s}": "10000x60"},
                        {'skeinmq_connections_accepted_total{%s,listener="mqtt"}': "0+3000x60", "skeinmq_connections{%s}": "10000x60"}, 30),
    "AuthFailureSpike": ({'skeinmq_authentications_total{%s,result="bad_credentials"}': "0+100x60",
                          'skeinmq_authentications_total{%s,result="success"}': "0+1000x60"},
                         {'skeinmq_authentications_total{%s,result="bad_credentials"}': "0+500x60",
                          'skeinmq_authentications_total{%s,result="success"}': "0+1000x60"}, 30),
    "DiskFull24h": ({"skeinmq_disk_free_bytes{%s}": "90e9-1e6x800", "skeinmq_disk_size_bytes{%s}": "100e9x800"},
                    {"skeinmq_disk_free_bytes{%s}": "45e9-4e7x800", "skeinmq_disk_size_bytes{%s}": "100e9x800"}, 500),
    "WriteStall": ({"skeinmq_write_stopped{%s}": "0x60", "skeinmq_write_stalls_total{%s}": "2x60"},
                   {"skeinmq_write_stopped{%s}": "0x9 1x60", "skeinmq_write_stalls_total{%s}": "2x60"}, 15),
    "FsyncSlow": ({'skeinmq_fsync_seconds_bucket{%s,le="0.01"}': "0+999x60", 'skeinmq_fsync_seconds_bucket{%s,le="1"}': "0+1000x60",
                   'skeinmq_fsync_seconds_bucket{%s,le="+Inf"}': "0+1000x60"},
                  {'skeinmq_fsync_seconds_bucket{%s,le="0.01"}': "0+900x60", 'skeinmq_fsync_seconds_bucket{%s,le="1"}': "0+1000x60",
                   'skeinmq_fsync_seconds_bucket{%s,le="+Inf"}': "0+1000x60"}, 30),
    "DiskSlowerThanPeers": (disks(2, 2, 3), disks(2, 2, 300), 30),
    "CatalogNearLimit": filling('skeinmq_catalog_entries{%s,kind="user"}', 'skeinmq_catalog_limit_entries{%s,kind="user"}'),
    "UserMemoryNearLimit": filling("skeinmq_user_bytes{%s}", "skeinmq_user_limit_bytes{%s}"),
    "RetainedDeletionsNearLimit": (*({"skeinmq_retained_deletions_bytes{%s}": "90x60", 'skeinmq_peer_up{%s,peer="b"}': up,
                                      "skeinmq_retained_deletions_limit_bytes{%s}": "100x60"} for up in ("1x60", "0x60")), 10),
    "RetainedNearLimit": filling("skeinmq_retained_messages{%s}", "skeinmq_retained_messages_limit{%s}"),
    "RouteMemory": filling("skeinmq_route_table_bytes{%s}", "skeinmq_client_memory_limit_bytes{%s}", 40, 60),
    "ClientMemoryNearLimit": filling("skeinmq_client_memory_bytes{%s}", "skeinmq_client_memory_limit_bytes{%s}"),
    "FdNearLimit": ({"process_open_fds{%s}": "700x60", "process_max_fds{%s}": "1000x60", "skeinmq_build_info{%s}": "1x60",
                     'process_open_fds{job="other",instance="x"}': "999x60", 'process_max_fds{job="other",instance="x"}': "1000x60"},
                    {"process_open_fds{%s}": "900x60", "process_max_fds{%s}": "1000x60", "skeinmq_build_info{%s}": "1x60"}, 30),
    "ClientMemory": ({"skeinmq_client_memory_bytes{%s}": "900x20 1100x1 900x60", "skeinmq_client_memory_limit_bytes{%s}": "1000x60"},
                     {"skeinmq_client_memory_bytes{%s}": "1100x60", "skeinmq_client_memory_limit_bytes{%s}": "1000x60"}, 30),
    "CatalogGateClosed": ({"skeinmq_catalog_gate_open{%s}": "0x60", 'skeinmq_catalog_entries{%s,kind="user"}': "0x60"},
                          {"skeinmq_catalog_gate_open{%s}": "1x9 0x60", 'skeinmq_catalog_entries{%s,kind="user"}': "5x60"}, 15),
    "CatalogBehind": ({"skeinmq_catalog_lag_revisions{%s}": "0x12 3x1 0x60"}, {"skeinmq_catalog_lag_revisions{%s}": "0x9 3x60"}, 15),
    "ConnectorDown": ({'skeinmq_connector_state{%s,connector="c",state="running"}': "1x9 0x2 1x60"},
                      {'skeinmq_connector_state{%s,connector="c",state="running"}': "1x9 0x60"}, 20),
    "ConnectorBehind": ({"skeinmq_connector_oldest_seconds{%s}": "5x60"}, {"skeinmq_connector_oldest_seconds{%s}": "0+60x60"}, 20),
    "ConnectorDeadLetters": ({"skeinmq_connector_dead_letters{%s}": "0x60"}, {"skeinmq_connector_dead_letters{%s}": "1x60"}, 20),
    "CheckRefuses": ({'skeinmq_check_failures_total{%s,action="count"}': "0+5x60"},
                     {'skeinmq_check_failures_total{%s,action="refuse"}': "0+5x60"}, 20),
    "TenantAtQuota": ({"skeinmq_tenant_quota_hits_total{%s}": "0x25 9x30"}, {"skeinmq_tenant_quota_hits_total{%s}": "0+5x60"}, 30),
    "WorkQueueBehind": ({"skeinmq_work_queue_oldest_age_seconds{%s}": "300x60"},
                        {"skeinmq_work_queue_oldest_age_seconds{%s}": "0+60x60"}, 30),
    "WorkQueueNoWorkers": (work_queue(waiting=5, workers=1), work_queue(waiting=5), 10),
    "WorkQueueDeadLetters": ({"skeinmq_work_queue_dead_letters{%s}": "0x60"}, {"skeinmq_work_queue_dead_letters{%s}": "1x60"}, 10),
    "ReceiptsLost": ({"skeinmq_receipts_lost_total{%s}": "3x60"}, {"skeinmq_receipts_lost_total{%s}": "0x27 1x30"}, 30),
    "RecheckBehind": ({"skeinmq_recheck_age_seconds{%s}": "0x9 60 0x60"}, {"skeinmq_recheck_age_seconds{%s}": "0x9 0+60x60"}, 15),
    "ReloadRefused": ({"skeinmq_config_last_reload_successful{%s}": "1x9 0x2 1x60"},
                      {"skeinmq_config_last_reload_successful{%s}": "1x9 0x60"}, 30),
    "BackupOverdue": (backups("60x400", "_x20 1200x380"), backups("90000x400", "1200x400"), 300),
    "SettingsDiffer": (digests("a", "a", "a"), digests("a", "b", "a"), 20),
    "CertExpiry": ({'skeinmq_tls_certificate_not_after_timestamp_seconds{%s,listener="mqtts"}': "2592000x200"},
                   {'skeinmq_tls_certificate_not_after_timestamp_seconds{%s,listener="mqtts"}': "864000x200"}, 120),
}


def rules():
    return [rule for group in yaml.safe_load(RULES.read_text())["groups"] for rule in group["rules"]]


def test_each_rule_has_a_case_and_the_names_are_those_of_the_issue():
    assert {rule["alert"] for rule in rules()} == {f"SkeinMQ{name}" for name in CASES} and len(CASES) == 52
    for rule in rules():
        assert rule["labels"]["severity"] in ("warning", "critical") and rule["annotations"]["summary"]


def test_promtool_takes_the_rules():
    done = subprocess.run(["promtool", "check", "rules", RULES], capture_output=True, text=True, check=False)
    assert done.returncode == 0 and "52 rules found" in done.stdout, done.stdout + done.stderr


def test_each_fires_when_it_should_and_not_before(tmp_path):
    all_rules = rules()
    for name, (well, ill, minutes) in CASES.items():
        tests = []
        for series, samples in ((well, []), (ill, [{"labels": "{}", "value": 1}])):
            tests.append({
                "interval": "1m",
                "input_series": [{"series": key.replace("%s", WHO), "values": values} for key, values in series.items()],
                "promql_expr_test": [{"expr": f'count(ALERTS{{alertname="SkeinMQ{name}",alertstate="firing"}})',
                                      "eval_time": f"{minutes}m", "exp_samples": samples}]})
        own = [rule for rule in all_rules if rule.get("alert") in (None, f"SkeinMQ{name}")]  # or each case would evaluate all alerts
        (tmp_path / name).write_text(yaml.safe_dump({"groups": [{"name": name, "rules": own}]}))
        (tmp_path / f"{name}.yaml").write_text(yaml.safe_dump({"rule_files": [name], "evaluation_interval": "1m", "tests": tests}))
    done = subprocess.run(["promtool", "test", "rules", *tmp_path.glob("*.yaml")], capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def promtool_test(folder, series, checks, rule_file=RULES):
    """checks: (expression, minute, value or None for no sample)."""
    test = {"interval": "1m", "input_series": [{"series": key, "values": values} for key, values in series.items()],
            "promql_expr_test": [{"expr": expression, "eval_time": f"{minute}m",
                                  "exp_samples": [] if value is None else [{"labels": "{}", "value": value}]}
                                 for expression, minute, value in checks]}
    (folder / "test.yaml").write_text(yaml.safe_dump({"rule_files": [str(rule_file)], "evaluation_interval": "1m", "tests": [test]}))
    done = subprocess.run(["promtool", "test", "rules", folder / "test.yaml"], capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("job, commit, values, fires", [
    ("mq", "1a2b3c4", "1x100", False), ("mq", "5d6e7f8", "1x100", True), ("mq", "", "1x100", True),
    ("mq", "5d6e7f8", "1x30 stale", False), ("other", "5d6e7f8", "1x100", False)])
def test_version_skew_fires_for_two_commits_of_one_version(tmp_path, job, commit, values, fires):
    second = f'namespace="iot",job="{job}",instance="mq-1"' + (f',commit="{commit}"' if commit else "")
    series = {f'skeinmq_build_info{{{WHO},commit="1a2b3c4",version="0.1.0"}}': "1x100",
              f'skeinmq_build_info{{{second},version="0.1.0"}}': values, f"skeinmq_cluster_version_mismatch{{{WHO}}}": "0x100"}
    firing = 'count(ALERTS{alertname="SkeinMQVersionSkew",alertstate="firing"})'
    promtool_test(tmp_path, series, [(firing, 50, None), (firing, 90, 1 if fires else None)])


@pytest.mark.parametrize("series, fires", [
    (disks(300, 2), True), (disks(300, None, 2), True), (disks(300, *[2] * 7), True), (disks(300), False), (disks(300, None), False),
    (disks(300, 200, 250), False), (disks(0.9, 0.05, 0.05), False), (disks(300, 2, syncs=1), False), (disks(30, 30, 1), False)])
def test_only_a_disk_that_is_much_slower_than_its_peers_is_named(tmp_path, series, fires):
    firing = 'count(ALERTS{alertname="SkeinMQDiskSlowerThanPeers",alertstate="firing",instance%s"mq-0"})'
    promtool_test(tmp_path, series, [(firing % "=", 30, 1 if fires else None), (firing % "!=", 30, None)])


def test_each_certificate_has_an_alert_of_its_own(tmp_path):
    ends = {"mqtts": 864000, "cluster.cert_file": 864000, "admin.tls.cert_file": 864000, "listeners[mqtts].crl_file": 7200,
            "listeners[wss].crl_file": 259200}  # a list that is renewed every few days is in order
    series = {f'skeinmq_tls_certificate_not_after_timestamp_seconds{{{WHO},listener="{name}"}}': f"{end}x70" for name, end in ends.items()}
    promtool_test(tmp_path, series, [('count(ALERTS{alertname="SkeinMQCertExpiry",alertstate="firing"})', 65, len(ends) - 1)])


NO_BROKER = 'count(ALERTS{alertname="SkeinMQNoBrokerUp",alertstate="firing"})'


@pytest.mark.parametrize("series", [{f"skeinmq_build_info{{{WHO}}}": "1x5 stale", f"up{{{WHO}}}": "1x5 stale"},
                                    {'up{job="skeinmq",instance="a"}': "_x5 0x60"}], ids=["the target is gone", "it never answered"])
def test_no_broker_is_up_outside_the_chart(tmp_path, series):
    promtool_test(tmp_path, series, [(NO_BROKER, 4, None), (NO_BROKER, 30, 1)])


@pytest.mark.parametrize("monitor, job", [("serviceMonitor", "mq-skeinmq-peers"), ("podMonitor", "iot/mq-skeinmq")])
def test_no_broker_is_up_in_this_release(tmp_path, monitor, job):
    """Ten minutes each: one of two pods is down; both are; the targets are gone; scaled to 0; back."""
    values = f"prometheusRule.enabled=true,{monitor}.enabled=true"
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump(render("--set", values)["PrometheusRule", "mq-skeinmq"]["spec"]))
    series = {f'up{{namespace="iot",job="{job}",instance="a"}}': "1x9 0x9 stale _x19 1x9",
              f'up{{namespace="iot",job="{job}",instance="b"}}': "0x19 stale",
              f'up{{namespace="other",job="{job}",instance="a"}}': "1x50",
              'kube_statefulset_replicas{namespace="iot",statefulset="mq-skeinmq"}': "2x29 0x9 2x9"}
    own = NO_BROKER.replace("}", f',namespace="iot",job="{job}"}}')
    promtool_test(tmp_path, series, [(NO_BROKER, 8, None), (own, 12, 1), (own, 28, 1), (NO_BROKER, 38, None), (NO_BROKER, 48, None)],
                  tmp_path / "rules.yaml")
    assert "NoBrokerUp" not in json.dumps(render("--set", f"{values},replicaCount=0")["PrometheusRule", "mq-skeinmq"])


def test_a_backup_ends_at_its_deadline_and_the_alert_fires_then_even_if_none_has_ever_succeeded(tmp_path):
    values = "prometheusRule.enabled=true,fullnameOverride=mq,backup.schedule=@daily,backup.claim=backups"
    assert render("--set", values)["CronJob", "mq-backup"]["spec"]["jobTemplate"]["spec"]["activeDeadlineSeconds"] == 4 * 3600
    documents = render("--set", f"{values},backup.deadlineSeconds=1800")
    assert documents["CronJob", "mq-backup"]["spec"]["jobTemplate"]["spec"]["activeDeadlineSeconds"] == 1800
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump(documents["PrometheusRule", "mq"]["spec"]))
    series = {**backups("60x60", "_x40 2400x20", "mq-backup"), **backups("60x60", "0x60", "mq-backup", "other"), **backups("60x60", "0x60")}
    firing = 'count(ALERTS{alertname="SkeinMQBackupOverdue",alertstate="firing"})'
    promtool_test(tmp_path, series, [(firing, 25, None), (firing, 35, 1), (firing, 50, None)], tmp_path / "rules.yaml")


def test_the_rules_of_a_release_cover_no_other(tmp_path):
    values = "prometheusRule.enabled=true,podMonitor.enabled=true,podMonitor.namespace=monitoring"
    spec = render("--set", values)["PrometheusRule", "mq-skeinmq"]["spec"]
    for rule in (rule for group in spec["groups"] for rule in group["rules"]):
        assert not re.search(r'\b(skeinmq_\w+|process_\w+|up)\b(?!\{namespace="iot",job=~"monitoring/mq-skeinmq")', rule["expr"]), rule
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump(spec))
    series = {f'skeinmq_peer_up{{namespace="{namespace}",job="monitoring/{name}",peer="b"}}': "0x10"
              for namespace in ("iot", "other") for name in ("mq-skeinmq", "second-skeinmq")}
    promtool_test(tmp_path, series, [('count(ALERTS{alertname="SkeinMQNodeDown"})', 5, 1)], tmp_path / "rules.yaml")


@pytest.mark.parametrize("monitor, kind, endpoints", [("serviceMonitor", "ServiceMonitor", "endpoints"),
                                                      ("podMonitor", "PodMonitor", "podMetricsEndpoints")])
def test_a_scrape_sends_a_token_that_its_namespace_has(monitor, kind, endpoints):
    def secret(*values):
        documents = render("--set", ",".join([f"{monitor}.enabled=true", *values]))
        return documents[kind, "mq-skeinmq"]["spec"][endpoints][0].get("authorization", {}).get("credentials", {}).get("name")

    elsewhere = f"{monitor}.namespace=monitoring"
    assert secret() == secret("admin.existingSecret=mine") == secret("config.admin.metrics=token") == "mq-skeinmq-monitor-token"
    assert secret(elsewhere, "config.admin.metrics=token") == "mq-skeinmq-scrape-token"
    assert secret(f"{monitor}.tokenSecret=mine") == secret(elsewhere, f"{monitor}.tokenSecret=mine") == "mine"
    assert secret(elsewhere) is None, "a Secret that is missing would end all scrapes"


def test_the_token_for_a_monitor_in_another_namespace_is_also_there():
    documents = render("--set", "podMonitor.enabled=true,podMonitor.namespace=monitoring,config.admin.metrics=token")
    copy = documents["Secret", "mq-skeinmq-scrape-token"]
    assert copy["metadata"]["namespace"] == "monitoring" and copy["data"] == documents["Secret", "mq-skeinmq-monitor-token"]["data"]


def test_where_the_chart_generates_no_token_a_monitor_gets_yours_or_none():
    values = ("-f", str(CHART / "examples/argocd.yaml"), "--set", "serviceMonitor.enabled=true")

    def endpoint(documents):
        return documents["ServiceMonitor", "mq-skeinmq"]["spec"]["endpoints"][0]
    documents = render(*values)
    assert "authorization" not in endpoint(documents)
    assert "tokens" not in definitions_of(documents)["admin"], "no volume has such a file"
    assert "set admin.monitorSecret" in helm("helm4", "template", "mq", CHART, *values, "--set", "config.admin.metrics=token", code=1)
    documents = render(*values, "--set", "config.admin.metrics=token,admin.monitorSecret=mine")
    assert endpoint(documents)["authorization"]["credentials"]["name"] == "mine" and ("Secret", "mine") not in documents
    assert [each["role"] for each in definitions_of(documents)["admin"]["tokens"]] == ["read"]


def test_a_monitor_names_a_node_by_its_pod_before_the_relabelings_of_the_values():
    spec = render("-f", str(CHART / "ci/production-values.yaml"))["PodMonitor", "mq-skeinmq"]["spec"]
    (endpoint,) = spec["podMetricsEndpoints"]
    assert [(each["sourceLabels"], each["targetLabel"]) for each in endpoint["relabelings"]] == [
        (["__meta_kubernetes_pod_name"], "instance"), (["__meta_kubernetes_pod_node_name"], "machine")]
    assert endpoint["metricRelabelings"][0]["action"] == "drop" and spec["namespaceSelector"] == {"matchNames": ["iot"]}


def test_dashboards_count_an_offline_member_once(tmp_path):
    members = {"active": 2, "offline": 1}
    series = {f'skeinmq_cluster_members{{{WHO},state="{state}"}}': f"{count}x5" for state, count in members.items()}
    queries = [target["expr"].replace("$namespace", "iot").replace("$job", "mq") for file in (CHART / "dashboards").glob("*.json")
               for panel in json.loads(file.read_text())["panels"] for target in panel["targets"] if "cluster_members" in target["expr"]]
    assert len(queries) == 2
    promtool_test(tmp_path, series, [(f"sum({query})", 1, 3) for query in queries])


def test_the_overview_counts_connectors_that_do_not_deliver_and_dead_letters(tmp_path):
    panels = json.loads((CHART / "dashboards" / "overview.json").read_text())["panels"]
    down, dead = (panel["targets"][0]["expr"].replace("$namespace", "iot").replace("$job", "mq")
                  for panel in panels if panel["title"] in ("Connectors that do not deliver", "Dead letters"))
    series = {f'skeinmq_connector_state{{{WHO},connector="{name}",state="{state}"}}': f"{int(state == its)}x5"
              for name, its in (("crm", "failing"), ("lake", "running")) for state in ("running", "failing", "paused")}
    series[f'skeinmq_connector_dead_letters{{{WHO},connector="lake"}}'] = "3x5"
    promtool_test(tmp_path, series, [(f"sum({down})", 1, 1), (f"sum({dead})", 1, 3)])


def test_the_query_for_keda_counts_the_sockets_of_its_release(tmp_path):
    (trigger,) = render("-f", str(CHART / "examples/addons/keda.yaml"))["ScaledObject", "mq-skeinmq"]["spec"]["triggers"]
    series = {f'skeinmq_sockets{{namespace="iot",job="{name}-skeinmq-peers",instance="{pod}"}}': "5x5"
              for name in ("mq", "other") for pod in "ab"}
    promtool_test(tmp_path, series, [(trigger["metadata"]["query"], 1, 10)])


def test_the_example_that_scales_workers_counts_every_unfinished_job(tmp_path):
    (trigger,) = yaml.safe_load((ROOT / "deploy/keda/workers.yaml").read_text())["spec"]["triggers"]
    promtool_test(tmp_path, work_queue(waiting=100, assigned=20, running=3), [(trigger["metadata"]["query"], 1, 123)])


@pytest.mark.parametrize("assigned, fires", [(0, None), (1, 1)])
def test_an_empty_queue_needs_a_worker_only_for_assigned_jobs(tmp_path, assigned, fires):
    promtool_test(tmp_path, work_queue(assigned=assigned), [('count(ALERTS{alertname="SkeinMQWorkQueueNoWorkers"})', 10, fires)])


def test_panels_that_show_0_without_data_ask_for_metrics_that_exist():
    reference = (ROOT / "docs/reference/metrics.md").read_text()
    names = set(re.findall(r"skeinmq_\w+", (CHART / "dashboards/workloads.json").read_text()))
    assert len(names) > 10 and not {name for name in names if f"`{name}`" not in reference}


def test_the_alert_for_dropped_messages_names_the_client_and_the_limit(tmp_path):
    labels = {"namespace": "iot", "job": "mq", "client_id": "archive", "limit": "max_total_queued_bytes", "severity": "warning"}
    rules = [rule for group in yaml.safe_load((CHART / "monitoring/alerts.yaml").read_text())["groups"] for rule in group["rules"]]
    (description,) = [rule["annotations"]["description"] for rule in rules if rule["alert"] == "SkeinMQQueueDrops"]
    annotations = {"summary": "Acknowledged messages for archive are dropped at limits.max_total_queued_bytes",
                   "runbook_url": "docs/reference/alerts.md#skeinmqqueuedrops", "description": description}
    series = f'skeinmq_client_dropped_messages{{{WHO},client_id="archive",limit="max_total_queued_bytes"}}'
    test = {"interval": "1m", "input_series": [{"series": series, "values": "1x5"}],
            "alert_rule_test": [{"eval_time": "1m", "alertname": "SkeinMQQueueDrops",
                                 "exp_alerts": [{"exp_labels": labels, "exp_annotations": annotations}]}]}
    path = tmp_path / "test.yaml"
    path.write_text(yaml.safe_dump({"rule_files": [str(RULES)], "evaluation_interval": "1m", "tests": [test]}))
    done = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


SEE_PROBLEMS = "`skeinmqctl clients problems` lists such queues with their limits. See docs/queues.md#when-a-queue-fills."


@pytest.mark.parametrize("alert, kind, name, seconds, summary, remedy", [
    ("Filling", "session", "o'ld", "10800", "Queue o'ld (session) is running out of room, and will be full in 3h 0m 0s",
     r"If the session's client will not return, run `skeinmqctl clients delete -- 'o'\''ld'`. If it is connected, make it faster."),
    ("Filling", "work_queue", "jobs", "+Inf", "Queue jobs (work_queue) is running out of room",
     "Start or add workers for the declared queue."),
    ("Refuses", "connector", "crm", "0", "A full queue refuses its publishers: crm (connector)",
     "Repair the connector's target: `skeinmqctl connectors show crm` has its last error."),
    ("Refuses", "dead_letters", "jobs", "0", "A full queue refuses its publishers: jobs (dead_letters)",
     "Replay or drop the dead letters.")])
def test_a_queue_that_fills_has_one_alert_with_its_name_the_time_left_and_the_remedy(tmp_path, alert, kind, name, seconds, summary, remedy):
    series = {f'skeinmq_queue_time_left_seconds{{{WHO},client_id="id",kind="{kind}",name="{name}"}}': f"{seconds} " * 6,
              f'skeinmq_messages_dropped_total{{{WHO},reason="queue_refuses"}}': f"0+{5 if alert == 'Refuses' else 0}x5"}
    labels = {"namespace": "iot", "job": "mq", "kind": kind, "name": name, "severity": "critical" if alert == "Refuses" else "warning"}
    (runbook,) = [rule["annotations"]["runbook_url"] for rule in rules() if rule["alert"] == f"SkeinMQQueue{alert}"]
    annotations = {"summary": summary, "description": f"{remedy} {SEE_PROBLEMS}", "runbook_url": runbook}
    test = {"interval": "1m", "input_series": [{"series": key, "values": values.strip()} for key, values in series.items()],
            "alert_rule_test": [{"eval_time": "5m", "alertname": f"SkeinMQQueue{each}",
                                 "exp_alerts": [{"exp_labels": labels, "exp_annotations": annotations}] if each == alert else []}
                                for each in ("Filling", "Refuses")]}
    path = tmp_path / "test.yaml"
    path.write_text(yaml.safe_dump({"rule_files": [str(RULES)], "evaluation_interval": "1m", "tests": [test]}))
    done = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_alert_for_refusals_ends_with_its_queue(tmp_path):
    series = {f'skeinmq_queue_time_left_seconds{{{WHO},kind="session",name="old"}}': "0x9 stale",
              f'skeinmq_messages_dropped_total{{{WHO},reason="queue_refuses"}}': "0+5x10 50x20"}
    alerts = 'count(ALERTS{alertname="SkeinMQQueueRefuses"})'
    promtool_test(tmp_path, series, [(alerts, 9, 1), *((alerts, minute, None) for minute in range(10, 18))])


def anchor(title):
    return re.sub(r"[^a-z0-9 -]", "", title.lower()).replace(" ", "-")


def test_runbooks_are_there():
    for rule in rules():
        path, place = rule["annotations"]["runbook_url"].split("#")
        titles = re.findall(r"^#+ (.*)$", (ROOT / path).read_text(), re.M)
        assert place in map(anchor, titles), f"{rule['alert']}: {path} has no section {place}"


def test_the_chart_has_the_same_rules():
    made = render("--set", "prometheusRule.enabled=true", "--set", "prometheusRule.disabled={SkeinMQVersionSkew}", "--set",
                  "prometheusRule.runbookBase=https://git.example/skeinmq/")["PrometheusRule", "mq-skeinmq"]
    found = {rule["alert"]: rule for group in made["spec"]["groups"] for rule in group["rules"]}
    for rule in rules():
        if rule["alert"] in ("SkeinMQVersionSkew", "SkeinMQBackupOverdue"):  # it has no backups
            assert rule["alert"] not in found
            continue
        rule["annotations"]["runbook_url"] = "https://git.example/skeinmq/" + rule["annotations"]["runbook_url"]
        assert found[rule["alert"]] == rule


def test_dashboards_are_up_to_date():
    assert subprocess.run([ROOT / "helm" / "dashboards.py", "--check"], check=False).returncode == 0


@pytest.mark.parametrize("name", ["overview", "cluster", "storage", "clients", "connectors", "workloads"])
def test_a_dashboard(name):
    board = json.loads((CHART / "dashboards" / f"{name}.json").read_text())
    assert board["uid"] == f"skeinmq-{name}" and len(board["panels"]) >= 6
    assert len({panel["id"] for panel in board["panels"]}) == len(board["panels"])
    made = render("--set", "dashboards.enabled=true")["ConfigMap", f"mq-skeinmq-dashboard-{name}"]
    assert json.loads(made["data"][f"skeinmq-{name}.json"]) == board
    assert made["metadata"]["labels"]["grafana_dashboard"] == "1"
